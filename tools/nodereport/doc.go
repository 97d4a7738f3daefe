// Package nodereport prints what noded reports about this machine: the result of its checks, and what
// happens to root's SSH keys when the machine leaves its cluster. The programs noded and gnt-cluster
// share it.
package nodereport
