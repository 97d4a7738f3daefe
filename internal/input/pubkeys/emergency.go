package pubkeys

import "strings"

// EmergencyWarning is for a key that is given to a person although IsEmergencyComment holds.
const EmergencyWarning = "by its comment this is an emergency key, which belongs in authorized_keys and not to a person: " +
	"people's keys expire on a node that loses contact with the cluster"

// IsEmergencyComment reports whether a comment calls its key an emergency key, as the manual advises.
func IsEmergencyComment(comment string) bool {
	return strings.Contains(strings.ToLower(comment), "emergency")
}
