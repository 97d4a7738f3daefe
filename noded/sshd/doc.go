// Package sshd finds out how this machine's sshd is configured: its port, its host keys,
// the files that it reads keys from, and whether it lets the cluster's candidates in.
//
// It asks sshd itself (sshd -T), and asks again when sshd or its configuration changes.
// It records the account, the key files, and sshd's options and version that last worked (record.go).
// Every method may be called concurrently.
package sshd
