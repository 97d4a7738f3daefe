package judge

import (
	"fmt"
	"slices"
	"time"
)

// The rules about the list of remaining access.
const (
	RuleListed   = "a revoked credential that works is in the list of remaining access"
	RuleComplete = "after a removal with exit code 0 nothing of the person works"
	RuleEmptied  = "after the remedies the list of remaining access is empty"
	RuleDenied   = "a node refuses whom its root has denied"
)

// breach is an accepted call with a credential that the commands of the history had revoked. What
// the cluster believes to be revoked plays no part.
type breach struct {
	call       *Call
	credential *Credential
	by         []*Op // the commands that had revoked it
}

// findBreaches returns the breaches among some calls.
func findBreaches(h *History, calls []Call) (all []breach) {
	for i := range calls {
		call := &calls[i]
		at := slices.IndexFunc(h.Credentials, func(c Credential) bool { return c.ID == call.Credential })
		if !call.Accepted || at < 0 || kindsOf[call.Way] == nil {
			continue
		}
		b := breach{call: call, credential: &h.Credentials[at]}
		if holderOf(b.credential.Key) == "node/"+call.Node {
			continue // who has the key of a node is root there already
		}
		if isAnnounced(h.Dismissed, b.credential, call) {
			continue
		}
		for j := range h.Ops {
			if op := &h.Ops[j]; takes(op, b.credential) && op.End < call.Begin {
				b.by = append(b.by, op)
			}
		}
		if len(b.by) > 0 {
			all = append(all, b)
		}
	}
	return all
}

// contradicts reports whether the breach is missing in a list that was made after the time since.
// Access only closes with time, unless root opens it again. So a list binds the cluster for all later
// calls, and the speed of the machine does not matter.
func (b breach) contradicts(h *History, entries []Entry, since time.Duration) bool {
	return !isAnnounced(entries, b.credential, b.call) && !h.isReopened(since, b.call) && !h.isPutBack(since, b.call)
}

// findSilence returns the output or the list that should have announced the breach, or nil.
func (b breach) findSilence(h *History) []string {
	for _, op := range b.by {
		if op.Output != nil && h.isAbout(op, b.credential) && b.contradicts(h, op.Output.Entries, op.Begin) {
			return describeEntries(fmt.Sprintf("output of the command at %.3f", op.Begin.Seconds()), op.Output.Entries)
		}
	}
	for _, l := range slices.Backward(h.Listings) {
		revoked := slices.ContainsFunc(b.by, func(op *Op) bool { return op.End < l.Begin })
		if revoked && l.End < b.call.Begin && b.contradicts(h, l.Entries, l.Begin) {
			return describeEntries(fmt.Sprintf("list read from %.3f to %.3f", l.Begin.Seconds(), l.End.Seconds()), l.Entries)
		}
	}
	return nil
}

// findCompletion returns the removal that claimed to have ended all access before the breach, or nil.
func (b breach) findCompletion(h *History) []string {
	for _, op := range b.by {
		if op.Output != nil && op.Output.Complete && b.contradicts(h, nil, op.Begin) {
			return []string{fmt.Sprintf("exit code 0 at %.3f", op.End.Seconds())}
		}
	}
	return nil
}

// reportBreaches returns one fault for each credential, way and node for which there is evidence.
func reportBreaches(h *History, findEvidence func(breach, *History) []string) (faults []Fault) {
	told := map[Call]bool{}
	for _, b := range findBreaches(h, h.Calls) {
		kind := Call{Credential: b.call.Credential, Way: b.call.Way, Node: b.call.Node}
		if told[kind] {
			continue
		}
		if evidence := findEvidence(b, h); evidence != nil {
			told[kind] = true
			faults = append(faults, Fault{
				Text:    fmt.Sprintf("%s accepted %s of %s by %s at %.3f", kind.Node, kind.Credential, b.credential.Key, kind.Way, b.call.Begin.Seconds()),
				Extract: slices.Concat(evidence, []string{"all commands about it:"}, about(h, b.credential.Key)),
			})
		}
	}
	return faults
}

func findUnlisted(h *History) []Fault { return reportBreaches(h, breach.findSilence) }

func findIncomplete(h *History) []Fault { return reportBreaches(h, breach.findCompletion) }

// findUnclosed finds entries that outlast their cause. Without this rule, a list of everything
// would pass.
func findUnclosed(h *History) (faults []Fault) {
	for _, l := range h.Listings {
		for _, e := range l.Entries {
			if l.Final && e.Reason != ReasonExpires {
				faults = append(faults, Fault{Text: e.String(), Extract: []string{"remedy: " + e.Remedy}})
			}
		}
	}
	return faults
}

// IsListed reports whether the entries announce all accepted calls with revoked credentials. A runner
// waits for that after an Opening.
func IsListed(h *History, entries []Entry, calls []Call) bool {
	return !slices.ContainsFunc(findBreaches(h, calls), func(b breach) bool { return !isAnnounced(entries, b.credential, b.call) })
}
