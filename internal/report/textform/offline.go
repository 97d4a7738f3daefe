package textform

import "fmt"

// FormatOfflineCommand returns Rolekey's command that sets the given master candidate offline.
func FormatOfflineCommand(candidate string) string {
	return fmt.Sprintf("gnt-node modify --offline=yes --auto-promote %s", candidate)
}

// FormatGanetiOfflineCommand returns Ganeti's command that sets the given master candidate offline.
// Beside Ganeti, this is how a candidate that is down gives up its role. Rolekey's command alone would
// leave the node a candidate in Ganeti, and keep it demoted in Rolekey.
//
// Rolekey has a gnt-node too, so messages always name Ganeti's programs by their full paths.
func FormatGanetiOfflineCommand(candidate string) string {
	return fmt.Sprintf("/usr/sbin/gnt-node modify --offline=yes --auto-promote %s", candidate)
}

// GanetiFailoverCommand is Ganeti's command that makes the candidate on which it runs Ganeti's master.
// While Ganeti's master is down, Ganeti accepts no change, not even FormatGanetiOfflineCommand.
const GanetiFailoverCommand = "/usr/sbin/gnt-cluster master-failover"
