// Package shell implements the commands that reach nodes with ssh(1), and the configuration for it.
package shell
