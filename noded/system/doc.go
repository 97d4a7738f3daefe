// Package system gives access to what runs on this machine: processes and their TCP connections, the
// role of each sshd process, and systemd's journal, sessions and units. It reads proc(5), queries
// sock_diag(7), and runs journalctl and systemctl.
package system
