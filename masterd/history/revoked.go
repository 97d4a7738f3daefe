package history

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

// listNewUses returns the items of list that a command adds to the state s. It omits the items that repeat
// an earlier command.
func listNewUses(s *state.State, list []state.NewUses) []state.NewUses {
	return slices.DeleteFunc(slices.Clone(list), func(u state.NewUses) bool { return !u.Follows(&s.Revocations) })
}

// DescribeUses returns the events for the uses of revoked keys, and for the logins that the master could not date.
func DescribeUses(all []state.NewUses) (list []audit.Event) {
	for _, n := range all {
		for _, u := range n.Uses {
			e := makeUseEvent(u.Holder, n.Name)
			e.Count = u.Count
			e.After = audit.Values{
				"first": u.First.Format(time.RFC3339),
				"last":  u.Last.Format(time.RFC3339),
				"keys":  strings.Join(u.Keys, " "),
				"from":  strings.Trim(fmt.Sprint(u.From), "[]"),
			}
			list = append(list, e)
		}

		for _, u := range n.Undecided {
			e := makeUseEvent(u.Holder, n.Name)
			e.Outcome = audit.Failed
			list = append(list, e)
		}
	}
	return list
}

func makeUseEvent(holder remaining.Holder, node cluster.Name) audit.Event {
	e := audit.Event{
		Act:    audit.RevokedKeyUsed,
		Caller: audit.Caller{Actor: state.SelfActor},
		Target: string(node),
		Before: audit.Values{"holder": holder.Name},
	}
	if holder.Kind == remaining.Person {
		e.Person = holder.Name
	}
	return e
}

// describeReturned returns an event for each revoked access that a recovery of the cluster has brought back,
// and that only the state after c records.
func describeReturned(c ops.Commit) (list []audit.Event) {
	type description struct{ holder, finding string }
	describe := func(s *state.State, r *state.Returned) description {
		return description{string(r.Kind.Holder()) + " " + s.NameHolder(r), s.DescribeReturned(r)}
	}

	known := map[description]bool{}
	for _, r := range c.Before.ListReturned() {
		known[describe(c.Before, &r)] = true
	}

	for _, r := range c.After.ListReturned() {
		if d := describe(c.After, &r); !known[d] {
			e := audit.Event{Act: audit.AccessReturned, Op: string(r.Kind), Target: d.holder, After: audit.Values{"finding": d.finding}}
			if r.IsSuspended() {
				e.Act = audit.AccessSuspended
			}
			list = append(list, e)
		}
	}
	return list
}
