// Package ganeti defines the types that the parts of "rolekey ganeti" share: Ganeti's configuration,
// the facts collected about one machine, and the calls that change a machine. It does no I/O.
//
// Its subpackages act as clients of Rolekey's and Ganeti's commands. No daemon imports them.
//
//	host         reads and changes this machine, and reaches the others with Ganeti's ssh
//	adopt        takes over from Ganeti, step by step
//	rolesync     copies the node roles from Ganeti to Rolekey
//	status       compares the Ganeti cluster with the Rolekey cluster
//	release      hands the management of root's SSH keys back
//	command      implements the command line
//
// These packages use the following terms:
//
//   - An adoption runs Rolekey on the nodes of a Ganeti cluster. A full adoption takes over root's
//     SSH keys from Ganeti; a people-only adoption manages only people and grants.
//   - A release undoes an adoption.
//   - The site is the organization that runs the cluster, with its own tools for distributing keys.
//   - A machine key is a private key that root's ssh on a node offers independently of Rolekey.
//   - Retiring a key moves its lines from authorized_keys to a separate file, so that a
//     release can restore the lines.
//   - A pin is an ssh_config entry that makes ssh accept only a node's own host key, instead of the
//     host key that Ganeti copies to all nodes.
//   - The adoption record (wire.Ganeti) is part of Rolekey's replicated state. It holds the adoption
//     mode (full or people-only) and the roles last copied from Ganeti.
//   - The takeover record ([Record]) is a file on each node of a full adoption. It says who managed
//     root's keys before Rolekey, and which machine keys give access to other nodes.
package ganeti
