package leader

import (
	"fmt"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// auditUses logs the uses of revoked keys that the master has stored, and the logins that it could not date.
func (l *Leader) auditUses(list []state.NewUses) {
	for _, n := range list {
		for _, u := range n.Uses {
			e := makeUseEvent(u.Holder, n.Name)
			e.Count = u.Count
			e.After = audit.Values{
				"first": u.First.Format(time.RFC3339),
				"last":  u.Last.Format(time.RFC3339),
				"keys":  strings.Join(u.Keys, " "),
				"from":  strings.Trim(fmt.Sprint(u.From), "[]"),
			}
			l.cfg.Audit.Write(e)
		}

		for _, u := range n.Undecided {
			e := makeUseEvent(u.Holder, n.Name)
			e.Outcome = audit.Failed
			l.cfg.Audit.Write(e)
		}
	}
}

func makeUseEvent(holder remaining.Holder, node cluster.Name) audit.Event {
	e := audit.Event{
		Act:    audit.RevokedKeyUsed,
		Caller: audit.Caller{Actor: selfActor},
		Target: string(node),
		Before: audit.Values{"holder": holder.Name},
	}
	if holder.Kind == remaining.Person {
		e.Person = holder.Name
	}
	return e
}
