package roles

import (
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// PoolStats holds the size of the candidate pool.
type PoolStats struct {
	Now    int // current number of master candidates
	Should int // desired number of master candidates
	Max    int // number of nodes that are eligible to be master candidates
}

// Pool counts the candidates in the same way as Ganeti's GetMasterCandidateStats. The given nodes are
// left out.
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
	isAvailable := n.Flags.MasterCapable && !n.Flags.Offline && !n.Flags.Drained
	return isAvailable && !n.StaysOut && !n.AwaitsPromotion() && n.Isolation != state.IsolationEnding
}

// StayOutNotice returns a message that lists the nodes that are kept out of the candidate pool because
// an administrator demoted them. ok is false if there are no such nodes, or if the pool is full.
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

// roomForOne reports whether the candidate pool has room for a node that is about to become eligible
// for promotion. It assumes that PoolStats.Max does not include that node yet.
func roomForOne(s *state.State, except ...cluster.NodeID) bool {
	p := Pool(s, except...)
	return p.Now < min(p.Should+1, s.Params.CandidatePoolSize)
}

// PlanPool returns the nodes that may be promoted to fill the candidate pool, in the order in which to
// try them, and the number of promotions wanted. Nodes beyond that number are fallbacks for unreachable
// ones. PlanPool never demotes a node, even if the pool is too large.
//
// Nodes that have not joined yet come last, because they may never join.
func PlanPool(s *state.State, except ...cluster.NodeID) (candidates []cluster.NodeID, want int) {
	p := Pool(s, except...)
	want = p.Should - p.Now
	if want <= 0 {
		return nil, 0
	}

	var late []cluster.NodeID
	for _, n := range s.SortedNodes() {
		switch {
		case n.Flags.MasterCandidate || !eligible(n) || s.CannotFinishJoining(n) || contains(except, n.UUID):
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

// NoPromotionNotice returns the log message for a job that may not fill the candidate pool because it
// came over the remote API. lacking is the number of missing candidates.
func NoPromotionNotice(lacking int) Message {
	return info("Not promoting other nodes, although the candidate pool lacks %d: RAPI may not promote nodes in this cluster", lacking)
}

// PromotedNotice returns the log message that lists the nodes that were promoted to fill the candidate
// pool.
func PromotedNotice(names []cluster.Name) Message {
	text := make([]string, len(names))
	for i, n := range names {
		text[i] = string(n)
	}
	return info("Promoted nodes to master candidate role: %s", strings.Join(text, ", "))
}

// SurplusNotice returns a message that there are more master candidates than desired. ok is false if
// there is no surplus, or if Ganeti chooses the candidates.
func SurplusNotice(s *state.State, except ...cluster.NodeID) (m Message, ok bool) {
	p := Pool(s, except...)
	return info("Note: more nodes are candidates (%d) than desired (%d)", p.Now, p.Should), p.Now > p.Should && s.Ganeti == nil
}

// StayNotice returns a message that all master candidates keep their role although the pool is reduced
// to the given size. ok is true only if the number of candidates exceeds that size.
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

	// Finding is the structured form of a warning, which the job reports. It may be nil.
	Finding *finding.Finding
}

// String formats the message as a log line in Ganeti's style.
func (m Message) String() string {
	if m.Warning {
		return " - WARNING: " + m.Text
	}
	return " - INFO: " + m.Text
}

func info(format string, args ...any) Message { return Message{Text: fmt.Sprintf(format, args...)} }

// makeWarning returns a warning with an advisory finding, that is, one that does not mark the job's
// change as incomplete. The message's Text contains the whole finding, including its remedies, on one
// line.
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

// adviseModify returns a remedy that suggests running "gnt-cluster admin modify" with the given options
// for the named person.
func adviseModify(condition, name, options string) finding.Remedy {
	return finding.RunInCluster(strings.Join([]string{"gnt-cluster admin modify", safetext.QuoteWord(name), options}, " ")).WithCondition(condition)
}

// warnOfFile returns a warning about a team file. The warning is shown with the plan and is not
// reported by a job, so it has no Finding.
func warnOfFile(format string, args ...any) Message {
	return Message{Warning: true, Text: fmt.Sprintf(format, args...)}
}
