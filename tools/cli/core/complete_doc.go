// Package complete provides shell completion for options and arguments, with names fetched from the
// cluster.

package core
