// Package ansible runs the role in tools/ansible with Debian's ansible-core on clean machines. The
// inventory and the plays are those of examples/ansible, and the role is that of rolekey-client.
package ansible
