// Package rolesync copies the roles of Ganeti's nodes to Rolekey.
//
// MakePlan compares one configuration of Ganeti with one view of Rolekey, and does no I/O. Run
// carries the plan out through a Cluster, and Dial returns the real one. Neither keeps state, so
// the next run completes one that was killed.
package rolesync
