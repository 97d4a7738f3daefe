// Package report examines the machine for the reports that a node sends to the master
// and to gnt-cluster verify: copies of private keys, keys that sshd refuses, wrong file
// modes, processors, memory and disk.
//
// Only MendModes changes anything: modes and owners of the node's own files. All
// functions may be called concurrently.

package check
