package grants

import (
	"slices"
	"strings"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/internal/safetext"
)

// IsOverdue reports whether the rotation has waited for RotationOverdue.
func (r Rotation) IsOverdue(now time.Time) bool { return now.Sub(r.Since) >= RotationOverdue }

// DescribeWait names the authority and the first awaited services, each with its reason.
func (r Rotation) DescribeWait() string { return r.describeWith(JoinAwaited(r.Awaited)) }

// SummarizeWait names the authority, and the awaited services with their nodes. It has no text from
// a node.
func (r Rotation) SummarizeWait() string { return r.describeWith(groupAwaited(r.Awaited)) }

func (r Rotation) describeWith(awaited string) string {
	return strings.TrimSuffix("authority "+r.Authority+" "+r.describePhase()+": "+awaited, ": ")
}

// DescribeRemedy says what lets the rotation continue.
func (r Rotation) DescribeRemedy() string {
	if r.IsStuck() {
		return textform.FormatRemedies(r.ListRemedies())
	}
	return r.describeCondition() + ": " + r.Command
}

// ListRemedies returns what lets the rotation continue. Only the master knows where to run it.
func (r Rotation) ListRemedies() []finding.Remedy {
	if r.IsStuck() && r.Phase == PhaseDrop && !r.NeedsStep { // no command ends that phase
		return slices.Clone(r.Repairs)
	}
	remedy := finding.RunInCluster(r.Command)
	if r.Restart.Command != "" && !r.NeedsStep {
		remedy = r.Restart
	}
	return append(slices.Clone(r.Repairs), remedy.WithCondition(r.describeCondition()))
}

func (r Rotation) describeCondition() string {
	switch {
	case r.Recovered && r.NeedsStep:
		return "replace the roots, and restart the services"
	case r.NeedsStep:
		return "when all services and clients have loaded their new files"
	case r.IsStuck():
		return "as a last resort, which cuts these services off"
	case r.Phase == PhaseDrop && r.Restart.Command != "":
		return "wait for these services; if they will not follow, and their configuration is good (they otherwise stay down)"
	case r.Phase == PhaseDrop:
		return "wait for these services; if they will not follow"
	}
	return "wait, because the rotation continues automatically, or cut the awaited services off"
}

// groupAwaited names the first few services, each with its first few nodes.
func groupAwaited(list []Awaited) string {
	var services []string
	nodes := map[string][]string{}
	seen := map[Awaited]bool{}
	for _, a := range list {
		name := a.NameService()
		if nodes[name] == nil {
			services = append(services, name)
		}
		if key := (Awaited{Node: a.Node, Unit: name}); !seen[key] { // two grants may name one unit
			seen[key] = true
			nodes[name] = append(nodes[name], string(a.Node))
		}
	}
	for i, name := range services {
		services[i] += " on " + safetext.JoinItems(nodes[name], maxNamed, ", ")
	}
	return safetext.JoinItems(services, maxNamed, "; ")
}

// maxNamed is how many services or nodes a text names.
const maxNamed = 3
