package judge

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// The rules about promotions. They apply to runs that have recorded their jobs.
const (
	RuleAnnounced = "a node becomes a candidate only if a job says so"
	RuleStaysOut  = "a demoted node stays out until a command promotes it"
)

// findUnannounced compares how often a node was seen to become a candidate with how many jobs say so. It
// compares no times, because those of jobs come from clocks that may be wrong.
func findUnannounced(h *History) (faults []Fault) {
	for _, key := range slices.Sorted(maps.Keys(h.Start)) {
		node, isRole := strings.CutPrefix(key, "role/")
		if !isRole || len(h.Jobs) == 0 {
			continue
		}
		announced := countAnnounced(h, node)
		if seen := countPromotions(h, key); seen > announced {
			text := fmt.Sprintf("%s became a candidate %d times, and %d jobs say so", node, seen, announced)
			faults = append(faults, Fault{Text: text, Extract: about(h, key)})
		}
	}
	return faults
}

// countAnnounced counts the promotions of a node that jobs announce.
func countAnnounced(h *History, node string) (count int) {
	for _, job := range h.Jobs {
		for _, promoted := range job.Promoted {
			if promoted == node {
				count++
			}
		}
	}
	return count
}

// countPromotions counts the changes to Candidate between readings that do not overlap.
func countPromotions(h *History, key string) (count int) {
	last, end := h.Start[key], time.Duration(-1)
	for _, l := range h.Looks {
		role, ok := l.Values[key]
		if !ok || l.Begin <= end {
			continue
		}
		if role == Candidate && last != Candidate {
			count++
		}
		last, end = role, l.End
	}
	return count
}

func findPromotedAfterNo(h *History) (faults []Fault) {
	for _, no := range h.Ops {
		isDemotion := no.Answer == Done && (no.Value == Regular || no.Value == Returned)
		if !isDemotion || len(h.Jobs) == 0 {
			continue
		}
		i := slices.IndexFunc(h.Looks, func(l Look) bool {
			mayPromote := func(o Op) bool {
				return o.Key == no.Key && o.Value == Candidate && o.Begin <= l.End && (o.Answer == Unknown || o.End >= no.Begin)
			}
			return l.Begin > no.End && l.Values[no.Key] == Candidate && !slices.ContainsFunc(h.Ops, mayPromote)
		})
		if i >= 0 {
			text := fmt.Sprintf("%s is a candidate at %.3f", no.Key, h.Looks[i].Begin.Seconds())
			faults = append(faults, Fault{Text: text, Extract: about(h, no.Key)})
		}
	}
	return faults
}
