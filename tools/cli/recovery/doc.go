// Package recovery implements the commands for lost nodes and masters: failover, eviction,
// recovery, backup and restore.
package recovery
