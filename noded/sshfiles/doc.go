// Package sshfiles makes the SSH files of this machine follow the cluster's map and roster.
//
// These are authorized_keys, through which sshd lets the candidates in, and the files by
// which ssh reaches the other nodes: known_hosts and a drop-in of ssh_config. Other programs
// may write these files, too: their own lines stay as they are, and changes of the cluster's
// lines are undone, counted, and reported. The package also lists the keys in lines of others,
// and comments them out on request if a map has revoked them.
package sshfiles
