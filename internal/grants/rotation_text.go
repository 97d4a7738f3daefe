package grants

import (
	"slices"
	"strings"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/internal/safetext"
)

// IsOverdue reports whether the rotation began at least RotationOverdue before now.
func (r Rotation) IsOverdue(now time.Time) bool { return now.Sub(r.Since) >= RotationOverdue }

// DescribeWait returns a message with the CA's name and the first few services that the rotation is
// waiting for, each with its reason.
func (r Rotation) DescribeWait() string { return r.describeWith(JoinAwaited(r.Awaited)) }

// SummarizeWait is like DescribeWait, but groups the nodes by service and omits the reasons, so that
// the message contains no text supplied by a node.
func (r Rotation) SummarizeWait() string { return r.describeWith(groupAwaited(r.Awaited)) }

func (r Rotation) describeWith(awaited string) string {
	return strings.TrimSuffix("authority "+r.Authority+" "+r.describePhase()+": "+awaited, ": ")
}

// DescribeRemedy returns one line that tells the administrator how to advance the rotation.
func (r Rotation) DescribeRemedy() string {
	if r.IsStuck() {
		return textform.FormatRemedies(r.ListRemedies())
	}
	return r.describeCondition() + ": " + r.Command
}

// ListRemedies returns the steps that let the rotation continue. A restart is attributed to its node
// only on the master, because r.Restart is not serialized.
func (r Rotation) ListRemedies() []finding.Remedy {
	if r.IsStuck() && r.Phase == PhaseDrop && !r.NeedsStep { // no command can force the last phase to finish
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

// groupAwaited formats list as "SERVICE on NODE, NODE; ...", showing up to maxNamed services with up to
// maxNamed nodes each.
func groupAwaited(list []Awaited) string {
	var services []string
	nodes := map[string][]string{}
	seen := map[Awaited]bool{}
	for _, a := range list {
		name := a.NameService()
		if nodes[name] == nil {
			services = append(services, name)
		}
		if key := (Awaited{Node: a.Node, Unit: name}); !seen[key] { // list a node once even if two grants share a unit
			seen[key] = true
			nodes[name] = append(nodes[name], string(a.Node))
		}
	}

	for i, name := range services {
		services[i] += " on " + safetext.JoinItems(nodes[name], maxNamed, ", ")
	}
	return safetext.JoinItems(services, maxNamed, "; ")
}

// maxNamed is the maximum number of services or nodes that a message lists by name.
const maxNamed = 3
