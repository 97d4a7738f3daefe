// Package roles tests changes of role on real daemons: that what a command or job claims agrees with the
// map that results, and that routine work leaves no warning.
package roles
