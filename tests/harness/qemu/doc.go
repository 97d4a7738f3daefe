// Package qemu boots Debian with its own kernel, for tests of what containers cannot show: a TPM,
// SELinux, AppArmor and power cuts. Start skips the test unless ROLEKEY_SUITE is systems; with that,
// whatever is missing fails it. It needs root.
//
// The processor is emulated, so the host needs no KVM, and the machine is slow: a command of
// Rolekey may end with exit code 3 because the node missed a short wait. Its clock falls
// behind the host's when the host is busy.
//
// The machine is node1.example.com at 10.0.2.15. It reaches nothing. Its sshd is forwarded to a port
// on the host's loopback. Commands run as root through the account "tester" and sudo, so root's
// authorized_keys belongs to the test.
//
// mmdebstrap installs each kind of system once into .cache/qemu. A machine has a copy of that disk,
// which is deleted when the test ends.
package qemu
