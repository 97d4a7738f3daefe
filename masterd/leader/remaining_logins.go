package leader

import (
	"context"
	"fmt"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/access"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// askKeyLogins fetches n's logins, and stores which of them used a revoked key. It returns the check that
// produced no result, if any. number is the sequence number of the request for the node's report.
func (l *Leader) askKeyLogins(ctx context.Context, n *state.Node, number int) []fault.Unchecked {
	last := l.access.getAnswers(n).logins
	f := access.FetchedLogins{Request: last.PlanRequest(&l.cfg.Raft.State().Revocations, n.UUID), Asked: l.now()}

	var err error
	f.KeyLoginsReply, err = l.cfg.Nodes.FetchKeyLogins(ctx, n.UUID, rpc.KeyLoginsRequest{After: f.Request.After})
	if err != nil {
		return []fault.Unchecked{{Kind: fault.UncheckedLogins, Reason: sanitizeText(err.Error())}}
	}
	f.Received = l.now()
	f.Unreached = l.push.contacts.getContact(n.UUID).unreachedAt

	judged, isComplete := access.JudgeLogins(l.cfg.Raft.State(), n, f)
	l.access.updateAnswers(n, func(a *accessAnswers) {
		if number > a.loginsNumber {
			a.logins = judged
			a.loginsNumber = number
		}
	})

	if !isComplete {
		return []fault.Unchecked{{Kind: fault.UncheckedLogins, Reason: "noded has not finished reading the journal or enforcing the map"}}
	}
	return nil
}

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
