package access

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// This file decides which revoked keys may have been used while a node could not see logins. The node keeps the
// evidence and sends it with each report, so the state stores nothing.

// pastBlindness marks a gap that lies in the past. Like a permanent property of the site, it does not change the
// headline of the status, because no repetition can close it.
const pastBlindness fault.SiteProperty = "unseen-logins"

// causeTexts explains why a node could not see logins.
var causeTexts = map[audit.UnseenCause]string{
	audit.UnseenLogLevel:       "sshd's LogLevel was below INFO",
	audit.UnseenJournalLevel:   "journald's MaxLevelStore was below info",
	audit.UnseenJournalStorage: "journald's Storage was none",
	audit.UnseenNoLine:         "sshd's lines did not reach the journal",
	audit.UnseenJournalLost:    "the journal has lost that time",
}

// Unseen is a span of time in which a node still accepted a holder's revoked key, and could not see logins.
type Unseen struct {
	Holder      remaining.Holder
	Cause       audit.UnseenCause
	First, Last time.Time // by the master's clock
}

// JudgeUnseen returns the revocations that the node n enforced late while it could not see logins. It returns at
// most one span for each holder and cause.
func JudgeUnseen(s *state.State, n *state.Node, f FetchedLogins) (list []Unseen) {
	periods := f.Unseen.Periods[:min(len(f.Unseen.Periods), rpc.MaxUnseenPeriods)]
	if len(periods) == 0 {
		return nil
	}

	b := newLoginBatch(s, n.UUID, f, nil)
	for _, k := range b.listAllRevocations() {
		p, ok := b.findPeriod(&k, netip.Addr{})
		if !ok {
			continue
		}

		end, isLate := f.findLateEnd(p)
		for _, blind := range periods {
			u := Unseen{Holder: b.findUseHolder(&k.RevokedKey), Cause: audit.UnseenCause(blind.Cause)}
			u.First = cluster.PickLater(p.start, f.Received.Add(-blind.FirstAge))
			u.Last = cluster.PickEarlier(end, f.Received.Add(-blind.LastAge))
			if isLate && u.First.Before(u.Last) {
				list = mergeUnseen(list, u)
			}
		}
	}

	slices.SortFunc(list, func(a, b Unseen) int {
		return cmp.Or(a.First.Compare(b.First), a.Last.Compare(b.Last), cmp.Compare(a.Cause, b.Cause))
	})
	return list
}

// listAllRevocations returns the present and the ended revocations of SSH keys on the node.
func (b *loginBatch) listAllRevocations() (all []state.EndedRevocation) {
	keys := map[string]bool{}
	for _, k := range slices.Concat(b.Revocations.Keys, b.Revocations.Partial) {
		keys[k.Fingerprint] = true
	}
	for _, k := range b.Revocations.Ended {
		keys[k.Fingerprint] = true
	}

	for _, list := range b.listRevocationsOn(b.node, keys) {
		all = append(all, list...)
	}
	return all
}

// findLateEnd returns until when the node accepted a key that was forbidden in the period p. isLate is false if the
// node enforced the revocation in the time that a working node gets.
func (f FetchedLogins) findLateEnd(p period) (end time.Time, isLate bool) {
	all := f.Unseen.Enforcements[:min(len(f.Unseen.Enforcements), rpc.MaxEnforcements)]
	i := slices.IndexFunc(all, func(e rpc.Enforcement) bool { return p.version.Newer(e.Previous) && !p.version.Newer(e.Version) })
	if i < 0 {
		return time.Time{}, false
	}

	end = f.Received.Add(-max(all[i].Age, 0))
	delay := end.Sub(p.start)
	wasStopped := delay > all[i].Uptime
	wasUnreached := f.Unreached.After(p.start) && f.Unreached.Before(end)

	limit := raceLimit
	if wasStopped || wasUnreached {
		limit = tolerance
	}
	if !p.end.IsZero() {
		end = cluster.PickEarlier(end, p.end)
	}
	return end, delay > limit
}

// mergeUnseen adds u to list, or widens the span with the same holder and cause.
func mergeUnseen(list []Unseen, u Unseen) []Unseen {
	if causeTexts[u.Cause] == "" {
		u.Cause = audit.UnseenNoLine // a newer release may know further causes
	}

	i := slices.IndexFunc(list, func(o Unseen) bool { return o.Holder == u.Holder && o.Cause == u.Cause })
	if i < 0 {
		return append(list, u)
	}
	list[i].First = cluster.PickEarlier(list[i].First, u.First)
	list[i].Last = cluster.PickLater(list[i].Last, u.Last)
	return list
}

// noteUnseen records as not checked the nodes that may have missed a login with a revoked key, for whose holder
// matters returns true.
func (a *assessment) noteUnseen(all gaps, matters func(remaining.Holder) bool) {
	for _, n := range a.State.SortedNodes() {
		r := a.Nodes[n.UUID].Report
		if r == nil {
			continue
		}

		var spans []Unseen
		for _, u := range r.Unseen {
			if matters(u.Holder) {
				u.Holder = remaining.Holder{} // the reason names nobody, so the holders share one
				spans = mergeUnseen(spans, u)
			}
		}

		for _, u := range spans {
			reason := fmt.Sprintf("the node enforced a revocation late, and could not see logins between %s and %s, because %s",
				clocks.FormatTime(u.First), clocks.FormatTime(u.Last), causeTexts[u.Cause])
			all.notePlace(gapLogins, gapPlace{node: n.Name, reason: reason, lasting: pastBlindness})
		}
	}
}
