// Package openssh tests clusters with the oldest and the newest OpenSSH of conda-forge, and with
// an sshd that systemd starts on demand (ssh.socket). `make test-systems` runs it.
package openssh
