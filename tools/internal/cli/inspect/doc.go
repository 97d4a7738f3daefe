// Package inspect implements the commands that report what is wrong with the cluster, and which
// access remains.
package inspect
