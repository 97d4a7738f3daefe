package grants

import (
	"fmt"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/safetext"
)

// Phase is the part of a rotation that the services must confirm.
type Phase string

// The phases of a rotation, in their order.
const (
	PhaseTrust Phase = "trust" // the next root is in ca.pem; the current one issues
	PhaseIssue Phase = "issue" // the next root issues; the former one is in ca.pem
	PhaseDrop  Phase = "drop"  // the former root has left ca.pem
)

// Rotation is the unfinished replacement of an authority's root. The master computes it in one
// place. Commands, verify, the list of remaining access and the metrics only show it.
type Rotation struct {
	Authority string    `json:"authority"`
	Phase     Phase     `json:"phase"`
	Since     time.Time `json:"since"`      // when the rotation began
	Exposed   bool      `json:"exposed"`    // somebody who is no master candidate may know the key of a root that services accept
	NeedsStep bool      `json:"needs_step"` // only root starts the next phase
	Awaited   []Awaited `json:"awaited"`    // services that have not confirmed the phase, by node and grant
	Command   string    `json:"command"`    // that lets it continue, and where to run it
	// Recovered is set while the nodes keep roots that a recovered state lacks, or whose revocations it
	// lacks. No certificate is issued or revoked meanwhile.
	Recovered bool `json:"recovered,omitempty"`
	// Restart is set on the master if Command is the restart of a service on a node.
	Restart finding.Remedy `json:"-"`
	// Repairs has the remedies of failed services and silent nodes, without which the phase does not end.
	Repairs []finding.Remedy `json:"repairs,omitempty"`
}

// IsStuck reports whether root must repair a service or a node before the rotation continues.
func (r Rotation) IsStuck() bool { return len(r.Repairs) > 0 }

// String returns one line with the authority, what is awaited, and the command.
func (r Rotation) String() string {
	text := fmt.Sprintf("authority %s %s", r.Authority, r.describePhase())
	if len(r.Awaited) > 0 {
		text += ": " + JoinAwaited(r.Awaited)
	}
	switch {
	case r.IsStuck():
		return text + ". It cannot continue by itself. What to do: " + r.DescribeRemedy()
	case r.NeedsStep:
		return text + ". Root continues it with: " + r.Command
	case r.Phase == PhaseDrop:
		return text + ". It ends automatically, or after: " + r.Command
	}
	return text + ". It continues automatically. This cuts the awaited services off: " + r.Command
}

func (r Rotation) describePhase() string {
	switch {
	case r.Recovered:
		return "issues and revokes nothing, because the recovered state lacks what these services trust"
	case r.Phase == PhaseTrust:
		return "waits until all services and clients trust its next root"
	case r.Phase == PhaseIssue:
		return "waits until all services use certificates of its new root"
	}
	return "waits until no service trusts its former root"
}

// Awaited is a service that has not confirmed a phase.
type Awaited struct {
	Node   cluster.Name `json:"node"`
	Grant  string       `json:"grant"` // empty: the master does not know what the node gets
	Unit   string       `json:"unit,omitempty"`
	Reason string       `json:"reason"` // one line of printable text
	// IsCause is set on the master if the service or its node has failed, and does not just wait for another.
	IsCause bool `json:"-"`
}

// String names the service, and says why it is awaited.
func (a Awaited) String() string {
	return fmt.Sprintf("%s on %s (%s)", a.NameService(), a.Node, a.Reason)
}

// NameService names the unit, or else the grant.
func (a Awaited) NameService() string {
	switch {
	case a.Unit != "":
		return a.Unit
	case a.Grant != "":
		return "grant " + a.Grant
	}
	return "all services"
}

// JoinAwaited names the first few services, and counts the others. The causes of the wait come first.
func JoinAwaited(list []Awaited) string {
	var causes, others []string
	seen := map[string]bool{}
	for _, a := range list {
		text := a.String()
		switch {
		case seen[text]: // two grants may name one unit
		case a.IsCause:
			causes = append(causes, text)
		default:
			others = append(others, text)
		}
		seen[text] = true
	}
	return safetext.JoinItems(append(causes, others...), maxNamed, ", ")
}

// RotationOverdue is how long a rotation may wait until it is an error in verify, and an alert.
const RotationOverdue = 24 * time.Hour
