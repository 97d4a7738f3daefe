package pubkeys

import "strings"

// EmergencyWarning is the warning to show when a key is assigned to a person although its comment marks
// it as an emergency key (see IsEmergencyComment).
const EmergencyWarning = "by its comment this is an emergency key, which belongs in authorized_keys and not to a person: " +
	"people's keys expire on a node that loses contact with the cluster"

// IsEmergencyComment reports whether an SSH key's comment contains the word "emergency", which is how
// the manual advises labeling emergency keys.
func IsEmergencyComment(comment string) bool {
	return strings.Contains(strings.ToLower(comment), "emergency")
}
