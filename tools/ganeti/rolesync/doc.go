// Package rolesync implements "rolekey ganeti sync", which copies the roles of Ganeti's nodes to
// Rolekey. A sync is started by the administrator, by a timer, or by a hook that Ganeti runs after a
// command. A node hook is the hook of a command about one node, which is called its target. The
// adoption record is where Rolekey's master stores the roles last copied, together with the serial
// number of the Ganeti configuration that they came from.
//
// MakePlan compares a Ganeti configuration with a snapshot of Rolekey's state, and does no I/O. Run
// executes the plan through the Cluster interface, whose real implementation Dial returns. Neither
// MakePlan nor Run stores its progress, so if a run is killed, the next one completes the work.
package rolesync
