package auditsearch

import (
	"maps"
	"slices"
	"strings"

	"rolekey/internal/report/audit"
)

// matchesButForPerson reports whether q selects the event l, if Query.Person is disregarded.
func (q Query) matchesButForPerson(l *audit.Line) bool {
	return period{q.Since, q.Until}.contains(l.Time) &&
		(len(q.Acts) == 0 || slices.Contains(q.Acts, l.Act)) &&
		(q.RequestID == "" || q.RequestID == l.RequestID)
}

// mayMatch reports whether Search can return l for q. Whether a side effect matches depends on other lines.
func (q Query) mayMatch(l *audit.Line) bool {
	return q.matchesButForPerson(l) && (q.Person == "" || namesPerson(l, q.Person) || isSideEffect(l))
}

// namesPerson reports whether l records something that the person did, or that was done to the person. A user
// of the remote API counts as the person who has the same name. A node, a grant or another object does not.
//
// The formats are those of stored lines, so they must stay here even if masterd stops writing them.
func namesPerson(l *audit.Line, person string) bool {
	if l.Person == person || l.Actor == "user "+person+" (RAPI)" || l.Actor == "administrator "+person+" (RAPI)" {
		return true
	}

	switch l.Act {
	case audit.PersonListed, audit.PersonChanged, audit.Deny, audit.AccessClosed:
		return l.Target == person
	case audit.SessionsEnded:
		return l.Before["possible_person"] == person
	case audit.AccessSuspended, audit.AccessReturned:
		return isHolder(l.Target, person)
	case audit.JobSubmitted, audit.JobEnded, audit.JobCanceled:
		return slices.Contains(strings.Split(l.Op, ","), "CLUSTER_ADMIN("+person+")")
	case audit.RAPICalled:
		return strings.HasPrefix(l.Target+"/", "/2/administrators/"+person+"/") || l.Target == "/2/users/"+person
	case audit.ChangeCommitted:
		return changesPerson(l, person)
	}
	return false
}

// changesPerson reports whether l, a change_committed event, changes something of the person.
func changesPerson(l *audit.Line, person string) bool {
	switch l.Op {
	case "admin", "rapi-admin", "rapi-user", "person-issue":
		return l.Target == person
	case "returned-confirm":
		return isHolder(l.Target, person)
	case "grants": // each value is a grant as JSON
		return hasText(l.Before, `"admin:`+person+`"`) || hasText(l.After, `"admin:`+person+`"`)
	case "remaining-dismiss": // each value describes an entry, with the kind and name of its holder
		return hasText(l.Before, " person "+person+" ") || hasText(l.Before, " rapi-user "+person+" ")
	}
	return false
}

func isHolder(target, person string) bool {
	return target == "person "+person || target == "rapi-user "+person
}

func hasText(values audit.Values, text string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(values)), func(v string) bool { return strings.Contains(v, text) })
}

// teamJob is the summary of the job that applies a team file.
const teamJob = "CLUSTER_ADMIN_APPLY"

// sideEffectActs lists the acts, other than those of jobs, that can be side effects.
var sideEffectActs = []audit.Act{audit.KeyLineDisabled, audit.ProcessesEnded, audit.JoinTokenRevoked}

// isSideEffect reports whether l can be part of a change to a person's access without naming that person. It
// matches the person if a line of the same request in the same log names the person.
func isSideEffect(l *audit.Line) bool {
	isOwnerKnown := l.Act == audit.ProcessesEnded && l.Person != ""
	return l.RequestID != "" && !isOwnerKnown && (slices.Contains(sideEffectActs, l.Act) || l.Op == teamJob)
}

// requestWindow finds the side effects of the requests that name a person. The lines of a request are close
// together, so it remembers only the most recent requests and side effects.
type requestWindow struct {
	named   []string   // the IDs of requests that name the person
	waiting []numbered // side effects whose request has not named the person yet
}

// numbered is an event with its position in the log.
type numbered struct {
	*audit.Line
	number int64
}

// selectEvents takes the next event of a log, and returns the events that are now known to concern the person.
func (w *requestWindow) selectEvents(e numbered, person string) (found []numbered) {
	const size = 256

	if !namesPerson(e.Line, person) {
		switch {
		case !isSideEffect(e.Line):
		case slices.Contains(w.named, e.RequestID):
			return []numbered{e}
		default:
			w.waiting = append(w.waiting[max(0, len(w.waiting)-size):], e)
		}
		return nil
	}

	if isWord(e.RequestID) && !slices.Contains(w.named, e.RequestID) {
		w.named = append(w.named[max(0, len(w.named)-size):], e.RequestID)
		w.waiting = slices.DeleteFunc(w.waiting, func(earlier numbered) bool {
			if earlier.RequestID == e.RequestID {
				found = append(found, earlier)
			}
			return earlier.RequestID == e.RequestID
		})
	}
	return append(found, e)
}
