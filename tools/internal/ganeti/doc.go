// Package ganeti has the types that the parts of "rolekey ganeti" share: Ganeti's configuration, the
// facts of one machine, and the calls that change a machine. It does no I/O.
//
// The folders below it are a client of Rolekey's commands and of Ganeti's. No daemon imports them.
//
//	host         reads and changes this machine, and reaches the others with Ganeti's ssh
//	machinekeys  finds the keys by which one node opens another, whatever its role
//	adopt        takes over from Ganeti, step by step
//	rolesync     copies Ganeti's roles
//	status       compares both clusters
//	release      gives the keys back
//	command      the command line
package ganeti
