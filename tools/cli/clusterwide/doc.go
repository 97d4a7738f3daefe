// Package clusterwide implements the commands that create, show, check, configure and destroy the
// cluster as a whole.
package clusterwide
