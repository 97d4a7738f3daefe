// Package sshd finds out how this machine's sshd is configured: its port, its host keys, the files that
// it reads keys from, and whether it lets the cluster's candidates log in.
//
// It queries sshd itself (sshd -T), and does so again when sshd or its configuration changes. Match
// blocks can give different logins different settings, so there is one query for each kind of login
// that they distinguish. The account, the key files, and sshd's options and version that last worked
// are saved on disk (record.go).
//
// The managed account is the account whose SSH files the cluster manages, normally root. A target is a
// key file into which noded writes the cluster's keys. A listener is an sshd process that accepts
// connections.
//
// Every method may be called concurrently.
package sshd
