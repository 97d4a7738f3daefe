package grants

import (
	"fmt"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
)

// Phase is a stage in the rotation of a CA's key. The services must confirm each phase.
type Phase string

// The phases of a rotation, in their order.
const (
	PhaseTrust Phase = "trust" // the new root certificate is added to ca.pem; the old CA key still issues
	PhaseIssue Phase = "issue" // the new CA key issues; the old root certificate is still in ca.pem
	PhaseDrop  Phase = "drop"  // the old root certificate has been removed from ca.pem
)

// Rotation describes an unfinished replacement of a service CA's key and root certificate. The master
// computes it in one place; commands, verify, the list of remaining access and the metrics only display
// it.
type Rotation struct {
	Authority string    `json:"authority"`
	Phase     Phase     `json:"phase"`
	Since     time.Time `json:"since"`      // when the rotation began
	Exposed   bool      `json:"exposed"`    // somebody other than the candidates may know a CA key that services still trust
	NeedsStep bool      `json:"needs_step"` // the next phase starts only on the administrator's command
	Awaited   []Awaited `json:"awaited"`    // services that have not confirmed the phase, sorted by node and grant
	Command   string    `json:"command"`    // the command that advances the rotation, and where to run it
	// Recovered is true while, after a cluster recovery, the nodes hold root certificates or
	// revocations that are missing from the recovered state. The CA issues and revokes no certificates
	// during that time.
	Recovered bool `json:"recovered,omitempty"`
	// Restart holds Command as a structured remedy, if that command restarts a service on a node. It is
	// available only on the master.
	Restart finding.Remedy `json:"-"`
	// Repairs lists the remedies for the failed services and unresponsive nodes that keep the phase
	// from finishing.
	Repairs []finding.Remedy `json:"repairs,omitempty"`
}

// IsStuck reports whether the administrator must repair a service or a node before the rotation can
// continue by itself.
func (r Rotation) IsStuck() bool { return len(r.Repairs) > 0 }

// String describes the rotation in one line: the CA, what the rotation is waiting for, and the command
// that advances it.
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

// Awaited is a service that a CA rotation is waiting for, because it has not confirmed the current
// phase.
type Awaited struct {
	Node   cluster.Name `json:"node"`
	Grant  string       `json:"grant"` // empty if the master does not know which grants the node has
	Unit   string       `json:"unit,omitempty"`
	Reason string       `json:"reason"` // why the service has not confirmed, as one printable line
	// IsCause is true if the service or its node has failed, as opposed to merely waiting for another
	// service. It is available only on the master.
	IsCause bool `json:"-"`
}

// String returns the service, its node, and the reason why the rotation is waiting for it.
func (a Awaited) String() string {
	return fmt.Sprintf("%s on %s (%s)", a.NameService(), a.Node, a.Reason)
}

// NameService returns a display name for the service: its unit if it has one, otherwise its grant, or
// "all services" if neither is known.
func (a Awaited) NameService() string {
	switch {
	case a.Unit != "":
		return a.Unit
	case a.Grant != "":
		return "grant " + a.Grant
	}
	return "all services"
}

// JoinAwaited formats list for a message. It shows up to maxNamed services, starting with the failed
// ones, and counts the rest.
func JoinAwaited(list []Awaited) string {
	var causes, others []string
	seen := map[string]bool{}
	for _, a := range list {
		text := a.String()
		switch {
		case seen[text]: // skip duplicates, which arise if two grants share a unit
		case a.IsCause:
			causes = append(causes, text)
		default:
			others = append(others, text)
		}
		seen[text] = true
	}

	return safetext.JoinItems(append(causes, others...), maxNamed, ", ")
}

// RotationOverdue is how long a CA rotation may stay unfinished before verify reports an error and an
// alert fires.
const RotationOverdue = 24 * time.Hour
