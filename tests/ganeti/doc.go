// Package ganeti starts a cluster of Debian's Ganeti on machines that have the Rolekey package, for
// the tests of "rolekey ganeti" in this folder and for the benchmarks.
//
// The hypervisor is Ganeti's fake one, and the instance has no disks. Ganeti is unchanged, except
// that the timeouts in its Python code are longer, because a loaded machine exceeds them, and
// that its verify does not look for /proc/sysrq-trigger.
package ganeti
