// Package keys implements the commands that renew, lock and unlock the cluster's keys.
package keys
