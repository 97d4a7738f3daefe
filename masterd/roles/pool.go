package roles

import (
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// PoolStats holds the size of the candidate pool.
type PoolStats struct {
	Now    int // candidates
	Should int // candidates that there should be
	Max    int // nodes that could be candidates
}

// Pool counts the candidates in the same way as Ganeti's GetMasterCandidateStats, without
// the nodes in except.
func Pool(s *state.State, except ...cluster.NodeID) PoolStats {
	var p PoolStats
	for id, n := range s.Nodes {
		if contains(except, id) {
			continue
		}
		if eligible(n) {
			p.Max++
		}
		if n.Flags.MasterCandidate {
			p.Now++
		}
	}
	p.Should = min(p.Max, s.Params.CandidatePoolSize)
	return p
}

// eligible reports whether the node may be promoted automatically.
func eligible(n *state.Node) bool {
	return n.Flags.MasterCapable && !n.Flags.Offline && !n.Flags.Drained && !n.StaysOut && n.Isolation != state.IsolationEnding
}

// StayOutNotice names the nodes that stay out of the pool because an administrator
// demoted them. ok is false if there are none, or if the pool is full.
func StayOutNotice(s *state.State) (m Message, ok bool) {
	var out []string
	for _, n := range s.SortedNodes() {
		if n.StaysOut {
			out = append(out, string(n.Name))
		}
	}
	now := Pool(s).Now
	return info("The candidate pool has only %d of %d nodes, because an administrator has demoted %s. "+
		"To promote one again: gnt-node modify --master-candidate=yes NODE",
		now, s.Params.CandidatePoolSize, strings.Join(out, ", ")), len(out) > 0 && now < s.Params.CandidatePoolSize
}

// roomForOne reports whether the pool has room for one more node, which Pool does not
// count as eligible yet.
func roomForOne(s *state.State, except ...cluster.NodeID) bool {
	p := Pool(s, except...)
	return p.Now < min(p.Should+1, s.Params.CandidatePoolSize)
}

// PlanPool returns the nodes that may be promoted, in the order in which to try them, and
// how many of them are needed. The others replace nodes that cannot be reached. No node
// is demoted when the pool size is reduced. Nodes that have not joined yet come last,
// because they may never join. Nodes that were candidates before a recovery are left out:
// the master promotes them separately, or an administrator must check them first.
func PlanPool(s *state.State, except ...cluster.NodeID) (candidates []cluster.NodeID, want int) {
	p := Pool(s, except...)
	want = p.Should - p.Now
	if want <= 0 {
		return nil, 0
	}
	var late []cluster.NodeID
	for _, n := range s.SortedNodes() {
		switch {
		case n.Flags.MasterCandidate || n.WasCandidate || !eligible(n) || contains(except, n.UUID):
		case n.Joined:
			candidates = append(candidates, n.UUID)
		default:
			late = append(late, n.UUID)
		}
	}
	return append(candidates, late...), want
}

// MayPromote reports whether a request may promote nodes. Requests over RAPI may do so
// only if the cluster allows it.
func MayPromote(s *state.State, rapi bool) bool { return !rapi || s.Params.RAPIMayPromote }

// NoPromotionNotice is the message of a job that may not fill the pool.
func NoPromotionNotice(lacking int) Message {
	return info("Not promoting other nodes, although the candidate pool lacks %d: RAPI may not promote nodes in this cluster", lacking)
}

// PromotedNotice is the message that names the nodes promoted for the pool.
func PromotedNotice(names []cluster.Name) Message {
	text := make([]string, len(names))
	for i, n := range names {
		text[i] = string(n)
	}
	return info("Promoted nodes to master candidate role: %s", strings.Join(text, ", "))
}

// SurplusNotice warns of a pool that is larger than wanted; ok is false if it is not, or if
// Ganeti chooses the candidates.
func SurplusNotice(s *state.State, except ...cluster.NodeID) (m Message, ok bool) {
	p := Pool(s, except...)
	return info("Note: more nodes are candidates (%d) than desired (%d)", p.Now, p.Should), p.Now > p.Should && s.Ganeti == nil
}

// StayNotice explains which nodes remain candidates although the pool size is now
// smaller; ok is false if the pool is not too large.
func StayNotice(s *state.State, size int) (m Message, ok bool) {
	var stay []string
	for _, n := range s.SortedNodes() {
		if n.Flags.MasterCandidate {
			stay = append(stay, string(n.Name))
		}
	}
	return info("All candidates keep their role (%s), because a smaller pool demotes nobody; to demote one: gnt-node modify --master-candidate=no NODE",
		strings.Join(stay, ", ")), len(stay) > size
}

// Message is a line in a job's log.
type Message struct {
	Warning bool
	Text    string
	// Finding is what a job reports for a warning. It may be nil.
	Finding *finding.Finding
}

// String returns the line in Ganeti's form.
func (m Message) String() string {
	if m.Warning {
		return " - WARNING: " + m.Text
	}
	return " - INFO: " + m.Text
}

func info(format string, args ...any) Message { return Message{Text: fmt.Sprintf(format, args...)} }

// makeWarning returns a warning that leaves nothing open. Its Text has all of the finding in one line.
func makeWarning(code finding.Code, about []finding.Subject, text string, remedies ...finding.Remedy) Message {
	f := finding.Finding{Code: code, Severity: finding.Warning, Subjects: about, Text: text, Advisory: true, Remedies: remedies}
	line := f.Summarize()
	if len(remedies) > 0 {
		line += ". Remedy: " + textform.FormatRemedies(remedies)
	}
	return Message{Warning: true, Text: line, Finding: &f}
}

// warnOfPerson returns a warning about one person.
func warnOfPerson(code finding.Code, name, text string, remedies ...finding.Remedy) Message {
	return makeWarning(code, finding.About(finding.KindPerson, name), text, remedies...)
}

// adviseModify returns the remedy that changes a person.
func adviseModify(condition, name, options string) finding.Remedy {
	return finding.RunInCluster(strings.Join([]string{"gnt-cluster admin modify", safetext.QuoteWord(name), options}, " ")).WithCondition(condition)
}

// warnOfFile returns a warning about a list of administrators. Its plan shows it, and no job.
func warnOfFile(format string, args ...any) Message {
	return Message{Warning: true, Text: fmt.Sprintf(format, args...)}
}
