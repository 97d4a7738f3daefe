// Package packages tests the Debian package on clean systems with a real systemd and sshd: its
// installation, upgrades while a cluster runs, removal, and that its units let the daemons do all
// that they have to.
package packages
