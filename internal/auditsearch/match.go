package auditsearch

import (
	"slices"
	"strings"

	"rolekey/internal/audit"
)

// matches reports whether q selects the event l.
func (q Query) matches(l *audit.Line) bool {
	return period{q.Since, q.Until}.contains(l.Time) &&
		(len(q.Acts) == 0 || slices.Contains(q.Acts, l.Act)) &&
		(q.RequestID == "" || q.RequestID == l.RequestID) &&
		(q.Person == "" || concerns(l, q.Person))
}

// concerns reports whether l records something that the person did, or that was done to the person.
func concerns(l *audit.Line, person string) bool {
	return l.Person == person || l.Target == person || l.Before["possible_person"] == person ||
		strings.Contains(l.Op, "CLUSTER_ADMIN("+person+")")
}
