package adopt

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/status"
)

// Plan is what an adoption would do.
type Plan struct {
	Mode        cluster.GanetiMode  `json:"mode"`
	Cluster     cluster.Name        `json:"cluster"` // name of the Rolekey cluster
	Problems    []Problem           `json:"problems"`
	Notes       []string            `json:"notes"`
	Warnings    []string            `json:"warnings"`
	MachineKeys []status.MachineKey `json:"machine_keys"`
	Nodes       []NodePlan          `json:"nodes"`
	Steps       []string            `json:"steps"` // empty if there are problems, or if nothing is left to do
}

// NodePlan describes what the adoption does to root's authorized key files on one node: which lines are
// removed, and which are kept. Lines that Rolekey manages are not listed.
type NodePlan struct {
	Name      cluster.Name     `json:"name"`
	Candidate bool             `json:"candidate"`
	Retire    []RetiredLine    `json:"retire"`
	Keep      []ganeti.KeyLine `json:"keep"`
}

// RetiredLine is an authorized_keys line that the adoption removes because the key is Ganeti's.
type RetiredLine struct {
	ganeti.KeyLine
	Origin ganeti.KeyOrigin `json:"origin"`
}

// Problem is a failed check that blocks the adoption.
type Problem struct {
	Node   cluster.Name `json:"node,omitempty"` // empty if the problem concerns the whole cluster
	Text   string       `json:"text"`
	Remedy string       `json:"remedy"`
}

// String returns the problem without its remedy.
func (p Problem) String() string {
	if p.Node == "" {
		return p.Text
	}
	return fmt.Sprintf("%s: %s", p.Node, p.Text)
}

// AsFinding returns the problem as a finding.
func (p Problem) AsFinding() finding.Finding {
	f := finding.Finding{Code: "adoption-refused", Severity: finding.Error, Text: p.Text, Remedies: []finding.Remedy{finding.GiveAdvice(p.Remedy)}}
	if p.Node != "" {
		f.Subjects = finding.AboutNode(p.Node, "")
	}
	return f
}

// RefusedError is the error of an adoption that cannot continue until some problems are solved.
type RefusedError struct {
	Problems []Problem
	Cleanup  error // error from unpinning the host keys after a failed login test, if any
}

// Error implements error.
func (e *RefusedError) Error() string {
	texts := make([]string, len(e.Problems))
	for i, p := range e.Problems {
		texts[i] = p.String()
	}
	return strings.Join(texts, "; ")
}

// MakePlan runs all checks and returns what Apply would do. It changes nothing.
func (a *Adopter) MakePlan(ctx context.Context) (Plan, error) {
	s, err := a.takeSnapshot(ctx)
	if err != nil {
		return Plan{}, err
	}

	found := s.findMachineKeys(ctx)
	p := Plan{
		Warnings:    s.listWarnings(found),
		MachineKeys: found.Keys,
		Mode:        a.Mode,
		Cluster:     s.chooseName(),
		Problems:    append([]Problem{}, slices.Concat(s.listProblems(), s.checkCandidateCount())...),
		Notes:       s.listNotes(),
		Nodes:       []NodePlan{},
		Steps:       []string{},
	}

	for _, n := range s.selectNodes(node.hasFacts) {
		p.Nodes = append(p.Nodes, s.planNode(n))
	}

	for _, step := range listSteps(a.Mode) {
		if text := step.describe(s); text != "" && len(p.Problems) == 0 {
			p.Steps = append(p.Steps, text)
		}
	}

	return p, nil
}

func (s *snapshot) planNode(n node) NodePlan {
	gone := s.listRetiredLines(n)
	kept := slices.DeleteFunc(slices.Clone(n.facts.ListKeyLines()), func(l ganeti.KeyLine) bool { return slices.Contains(gone, l) })
	p := NodePlan{Name: n.Name, Candidate: n.Candidate, Retire: []RetiredLine{}, Keep: append([]ganeti.KeyLine{}, kept...)}
	for _, line := range gone {
		p.Retire = append(p.Retire, RetiredLine{line, s.keys.FindOrigin(line)})
	}
	return p
}

// listNotes returns informational messages for the administrator, which do not block the adoption.
func (s *snapshot) listNotes() []string {
	noPersonKey := s.explainNoPersonKey()
	guessed := s.selectNodes(func(n node) bool {
		return slices.ContainsFunc(s.planNode(n).Retire, func(l RetiredLine) bool { return l.Origin == ganeti.KeyNamedAfterNode })
	})
	return slices.DeleteFunc([]string{
		describeIf(s.state.Info.Rolekey.RecoveryKeys > 0 && len(s.want.Recipients) > 0,
			"The cluster keeps its recovery key, so --recovery-recipient has no effect. To replace the key: rolekey cluster recovery-key new"),
		describeIf(s.hasTakenOver() && !s.hasPersonKey(), "%s. To change that, %s", noPersonKey.Text, noPersonKey.Remedy),
		describeFor("On %s, a line counts as Ganeti's only by its comment root@NODE. To keep such a line, change its comment", guessed),
	}, func(note string) bool { return note == "" })
}

// listWarnings returns warnings about conditions that may make the adoption fail or be less secure. The
// parameter found holds the SSH keys with which nodes can log in to each other independently of
// Rolekey.
func (s *snapshot) listWarnings(found status.MachineKeys) []string {
	warnings := append([]string{}, found.DescribeUnproved()...)
	for _, k := range found.Keys {
		if !k.Dismissed {
			warnings = append(warnings, k.Describe())
		}
	}

	for _, n := range s.nodes {
		if why := found.Unknown[n.Name]; why != "" {
			warnings = append(warnings, fmt.Sprintf("it is not known whether the keys of other nodes open %s: %s", n.Name, why))
		}

		for _, o := range n.obstacles {
			affected := slices.DeleteFunc(slices.Clone(s.nodes), func(other node) bool { return !slices.Contains(other.obstacles, o) })
			if o.Uncertain && affected[0].Name == n.Name {
				warnings = append(warnings, fmt.Sprintf("on %s: %s. Remedy: %s", joinNames(affected), o.Text, o.Remedy))
			}
		}
	}

	if text := s.describeOneVoter(); text != "" && len(s.checkCandidateCount()) == 0 {
		warnings = append(warnings, text)
	}
	return warnings
}
