package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The rules about scopes.
const (
	RuleOutside   = "nobody logs in outside their scope, unless the list of remaining access says so"
	RuleInside    = "at the end scoped people log in inside their scope"
	RuleNoMention = "the list of remaining access names no node that was never in the person's scope"
	RuleCandidate = "a node on which a scoped person was root is no candidate until root allows it"
)

// Fact is one condition of a scope. Only commands of root make one true.
type Fact struct {
	Person, Node, Tag string // with a Node alone: root has said that it is not master capable
}

// Candidacy is a time in which the newest map listed a node as a candidate.
type Candidacy struct {
	Node       string
	Begin, End time.Duration
}

// isScoped reports whether a register is that of a person with a scope.
func (h *History) isScoped(register string) (person string, ok bool) {
	person, ok = strings.CutPrefix(register, "person/")
	return person, ok && slices.Contains(h.Scoped, person)
}

// mayHold reports whether a fact may be true at some moment between two times. A command that
// failed may have been committed.
func (h *History) mayHold(f Fact, from, to time.Duration) bool {
	return slices.ContainsFunc(h.Ops, func(made Op) bool {
		return made.Facts[f] && made.Begin <= to && (made.Answer == Unknown || !slices.ContainsFunc(h.Ops, func(o Op) bool {
			return o.ends(f) && o.Answer == Done && o.Begin >= made.End && o.End < from
		}))
	})
}

// holdsAtEnd reports whether a command has made a fact true that nothing may have ended since.
func (h *History) holdsAtEnd(f Fact) bool {
	return slices.ContainsFunc(h.Ops, func(made Op) bool {
		return made.Facts[f] && made.Answer == Done && !slices.ContainsFunc(h.Ops, func(o Op) bool {
			return o.ends(f) && (o.Answer == Unknown || o.End > made.Begin)
		})
	})
}

func (o *Op) ends(f Fact) bool {
	holds, ok := o.Facts[f]
	return ok && !holds
}

// isInScope reports whether the facts for which holds is true put a node into a person's scope.
func (h *History) isInScope(person, node string, holds func(Fact) bool) bool {
	return holds(Fact{Node: node}) && (holds(Fact{Person: person, Node: node}) || slices.ContainsFunc(h.Tags, func(tag string) bool {
		return holds(Fact{Person: person, Tag: tag}) && holds(Fact{Node: node, Tag: tag})
	}))
}

func (h *History) mayBeInScope(person, node string, from, to time.Duration) bool {
	return h.isInScope(person, node, func(f Fact) bool { return h.mayHold(f, from, to) })
}

// scopedCall is a use of a scoped person's key.
type scopedCall struct {
	breach
	person string
}

func listScopedCalls(h *History) (calls []scopedCall) {
	for i := range h.Credentials {
		person, scoped := h.isScoped(h.Credentials[i].Key)
		for j := range h.Calls {
			if scoped && h.Calls[j].Credential == h.Credentials[i].ID {
				calls = append(calls, scopedCall{breach{call: &h.Calls[j], credential: &h.Credentials[i]}, person})
			}
		}
	}
	return calls
}

func (c scopedCall) describe(h *History, what string, evidence ...string) Fault {
	text := fmt.Sprintf("%s %s %s of %s by %s at %.3f", c.call.Node, what, c.call.Credential, c.person, c.call.Way, c.call.Begin.Seconds())
	for _, o := range h.Ops {
		for f := range o.Facts {
			if f.Person == c.person || f.Person == "" && f.Node == c.call.Node {
				evidence = append(evidence, o.String())
				break
			}
		}
	}
	return Fault{Text: text, Extract: evidence}
}

// findOutside returns one fault for each person and node.
func findOutside(h *History) (faults []Fault) {
	told := map[Fact]bool{}
	for _, c := range listScopedCalls(h) {
		pair := Fact{Person: c.person, Node: c.call.Node}
		if !c.call.Accepted || told[pair] || isAnnounced(h.Dismissed, c.credential, c.call) {
			continue
		}
		if evidence := c.findSilence(h); evidence != nil {
			told[pair], faults = true, append(faults, c.describe(h, "accepted", evidence...))
		}
	}
	return faults
}

// findSilence returns what should have announced a call outside the scope, or nil.
func (c scopedCall) findSilence(h *History) []string {
	isOutSince := func(t time.Duration) bool { return !h.mayBeInScope(c.person, c.call.Node, t, c.call.End) }
	if isOutSince(0) {
		return []string{"the node was never in the scope"}
	}
	for _, l := range slices.Backward(h.Listings) {
		if l.End < c.call.Begin && isOutSince(l.Begin) && c.contradicts(h, l.Entries, l.Begin) {
			return describeEntries(fmt.Sprintf("list read at %.3f", l.Begin.Seconds()), l.Entries)
		}
	}
	for _, o := range h.Ops {
		if len(o.Facts) > 0 && o.Answer == Done && o.End < c.call.Begin && isOutSince(o.End+1) && !isOutSince(o.Begin) && c.isHiddenBy(h, &o) {
			return []string{fmt.Sprintf("the output of the command at %.3f lacks it", o.Begin.Seconds())}
		}
	}
	return nil
}

// isHiddenBy reports whether the command that took the node out of the scope should have named the
// call. It need not repeat what an earlier list had.
func (c scopedCall) isHiddenBy(h *History, o *Op) bool {
	var entries []Entry
	for _, l := range h.Listings {
		if l.End <= o.Begin {
			entries = l.Entries
		}
	}
	if o.Output != nil {
		entries = slices.Concat(entries, o.Output.Entries)
	}
	return c.contradicts(h, entries, o.Begin)
}

// findShutOut keeps a cluster that admits no scoped person at all from passing.
func findShutOut(h *History) (faults []Fault) {
	for _, c := range listScopedCalls(h) {
		if h.Settled > 0 && c.call.Begin > h.Settled && !c.call.Accepted && c.call.Way == SSH && c.credential.Taken > h.Settled &&
			h.isInScope(c.person, c.call.Node, h.holdsAtEnd) && !slices.ContainsFunc(h.Ops, func(o Op) bool { return takes(&o, c.credential) }) {
			faults = append(faults, c.describe(h, "refused"))
		}
	}
	return faults
}

func findMentions(h *History) []Fault {
	for _, l := range h.Listings {
		for _, e := range l.Entries {
			if person, scoped := h.isScoped(e.Holder); scoped && e.Node != "" && !h.mayBeInScope(person, e.Node, 0, l.End) {
				return []Fault{{Text: fmt.Sprintf("%s, at %.3f", e, l.Begin.Seconds())}}
			}
		}
	}
	return nil
}

// findScopedCandidates finds a candidate that accepts a scoped key, or that has accepted one and that root
// has not made master capable since.
func findScopedCandidates(h *History) []Fault {
	for _, c := range listScopedCalls(h) {
		for _, k := range h.Candidacies {
			if !c.call.Accepted || k.Node != c.call.Node || k.End < c.call.End {
				continue
			}
			if k.Begin <= c.call.Begin || !h.isReleased(k.Node, c.call.Begin, k.Begin) {
				return []Fault{c.describe(h, "accepted", fmt.Sprintf("it was a candidate at %.3f", k.Begin.Seconds()))}
			}
		}
	}
	return nil
}

// isReleased reports whether root may have made a node master capable before to. It does not count
// if the node was isolated again before from.
func (h *History) isReleased(node string, from, to time.Duration) bool {
	f := Fact{Node: node}
	return slices.ContainsFunc(h.Ops, func(release Op) bool {
		return release.ends(f) && !release.Remote && release.Begin < to && !slices.ContainsFunc(h.Ops, func(o Op) bool {
			return o.Facts[f] && o.Answer == Done && len(o.Late) == 0 && release.Answer != Unknown && o.Begin >= release.End && o.End < from
		})
	})
}
