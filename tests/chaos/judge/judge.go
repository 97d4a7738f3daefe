package judge

import (
	"fmt"
	"slices"
	"strings"
)

// Fault is a promise that was broken.
type Fault struct {
	Rule string
	Text string
	// Extract is the part of the history that shows it.
	Extract []string
}

// String is the fault with its extract, for people.
func (f Fault) String() string {
	return strings.Join(append([]string{f.Rule + ": " + f.Text}, f.Extract...), "\n    ")
}

// rules lists all promises. Each returns the faults that it finds.
var rules = []struct {
	name string
	find func(*History) []Fault
}{
	{"no fork of the map is accepted", forks},
	{"nothing revoked is accepted after its bound", revoked},
	{RuleListed, findUnlisted},
	{RuleComplete, findIncomplete},
	{RuleEmptied, findUnclosed},
	{RuleDenied, findDenied},
	{RuleOutside, findOutside},
	{RuleInside, findShutOut},
	{RuleNoMention, findMentions},
	{RuleCandidate, findScopedCandidates},
	{RuleAnnounced, findUnannounced},
	{RuleStaysOut, findPromotedAfterNo},
	{"the changes of each register are linearizable", linear},
	{"at the end the nodes have what was ordered, and no more", Ends},
	{"no foreign line is lost", lines},
	{"every job ends", jobs},
}

// Check returns all faults, sorted by rule.
func Check(h *History) (faults []Fault) {
	for _, r := range rules {
		for _, f := range r.find(h) {
			f.Rule = r.name
			faults = append(faults, f)
		}
	}
	return faults
}

// forks finds maps of one version that differ. A later epoch replaces all versions of an earlier
// one, so the epoch is part of the version.
func forks(h *History) (faults []Fault) {
	type version struct{ epoch, version uint64 }
	first := map[version]Map{}
	for _, m := range h.Maps {
		at := version{m.Epoch, m.Version}
		was, ok := first[at]
		if !ok {
			first[at] = m
		} else if was.Hash != m.Hash {
			faults = append(faults, Fault{Text: fmt.Sprintf("map %d.%d is %.12s on %s and %.12s on %s", m.Epoch, m.Version, was.Hash, was.Node, m.Hash, m.Node)})
		}
	}
	return faults
}

func jobs(h *History) (faults []Fault) {
	for _, j := range h.Jobs {
		if !j.Ended {
			faults = append(faults, Fault{Text: fmt.Sprintf("job %d %s is %s", j.ID, j.Text, j.Status)})
		}
	}
	return faults
}

func lines(h *History) (faults []Fault) {
	for _, l := range h.Lines {
		for _, e := range h.Ends {
			if e.Node == l.Node && !restored(h, l) && !slices.Contains(e.Lines, l.Text) {
				faults = append(faults, Fault{Text: fmt.Sprintf("%s: %q", l.Node, l.Text)})
			}
		}
	}
	return faults
}

// about returns the commands about a register, as lines for people.
func about(h *History, key string) (lines []string) {
	for i := range h.Ops {
		if h.Ops[i].Key == key {
			lines = append(lines, h.Ops[i].String())
		}
	}
	return lines
}
