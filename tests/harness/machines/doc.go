// Package machines starts clean Debian systems for tests: each with a real systemd, a real sshd
// with host keys of its own, and its own network. Start skips the test where that is impossible.
//
// The machines are node1.example.com, node2.example.com and so on, at 192.0.2.11 and the addresses
// after it. They know each other by /etc/hosts, and nothing else reaches them.
//
// They share one base system of the chosen release, whatever this machine runs. mmdebstrap installs
// it once into rolekey/machines in the user's cache folder; delete that to get newer packages. What
// a machine writes stays in memory (but see System.OnDisk), and is gone when the test ends.
package machines
