// Package complete completes options and arguments in a shell, with names from the cluster.
package complete
