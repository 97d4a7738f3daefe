// Package shell implements the commands that connect to nodes with ssh(1), and those that generate the
// SSH client configuration for it.
package shell
