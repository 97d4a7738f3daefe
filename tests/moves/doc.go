// Package moves tests, with real daemons and sshd, machines that cannot be reached, that move, are copied
// or are installed again. It reads the diagnosis, and runs the remedies as they are printed. It needs root.
package moves
