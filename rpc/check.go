package rpc

import "rolekey/internal/finding"

// LocalCheck has noded check its machine. Release 0.2 does not know it.
const LocalCheck = "/local/v1/check" // noded, POST CheckRequest -> CheckReply

// CheckRequest describes the cluster that a machine is to become part of. A node ignores
// it, and goes by the settings of its cluster.
type CheckRequest struct {
	NoSSHSetup bool   `json:"no_ssh_setup,omitempty"`
	SSHKeyType string `json:"ssh_key_type,omitempty"` // empty: the default
}

// CheckName names one check of a machine.
type CheckName string

// The checks.
const (
	CheckFiles    CheckName = "files"    // noded can write its files
	CheckModes    CheckName = "modes"    // other users cannot reach the node's keys
	CheckPorts    CheckName = "ports"    // no other program has the ports of the daemons
	CheckSSHD     CheckName = "sshd"     // sshd reads the key file and accepts the keys
	CheckSessions CheckName = "sessions" // sshd reports the keys of sessions
	CheckSELinux  CheckName = "selinux"  // files have the right labels
	CheckSharing  CheckName = "sharing"  // no other node uses the key file
)

// CheckSeverity says how much a finding matters.
type CheckSeverity string

// The severities.
const (
	CheckFatal   CheckSeverity = "fatal"   // the machine cannot become a node
	CheckError   CheckSeverity = "error"   // a part of Rolekey does not work
	CheckWarning CheckSeverity = "warning" // a part of Rolekey may not work
)

// CheckFinding is a fault of a machine.
type CheckFinding struct {
	Check    CheckName     `json:"check"`
	Severity CheckSeverity `json:"severity"`
	Text     string        `json:"text"`
	Remedy   string        `json:"remedy,omitempty"` // a line for root's shell, or advice if no command can do it
}

// CheckOmission is a check that did not run, or not completely.
type CheckOmission struct {
	Check  CheckName `json:"check"`
	Reason string    `json:"reason"`
}

// CheckReply is the result of all checks.
type CheckReply struct {
	OK       bool           `json:"ok"`     // Findings and Unchecked are empty
	Member   bool           `json:"member"` // the machine is a node
	Passed   []CheckName    `json:"passed"`
	Findings []CheckFinding `json:"findings"`
	// Unchecked lists the checks that apply to this machine, but could not run.
	Unchecked []CheckOmission `json:"unchecked"`
	// Skipped lists the checks that do not apply to this machine.
	Skipped []CheckOmission `json:"skipped"`
	// Report has one item for each of Findings, in the common form. Releases up to 0.3.0 send none.
	Report finding.List `json:"report"`
	// Inventory names sshd's listeners and root's SSH sessions on a node, for people.
	Inventory []string `json:"inventory,omitempty"`
}
