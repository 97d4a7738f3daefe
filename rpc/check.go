package rpc

import "rolekey/internal/report/finding"

// LocalCheck is the path at which noded checks its machine for configuration problems.
const LocalCheck = "/local/v1/check" // noded, POST CheckRequest -> CheckReply

// CheckRequest holds the settings of the cluster that the checked machine is going to join. A machine
// that is already a node ignores them, and uses the settings of its cluster.
type CheckRequest struct {
	NoSSHSetup bool   `json:"no_ssh_setup,omitempty"`
	SSHKeyType string `json:"ssh_key_type,omitempty"` // empty means the default key type
}

// CheckName names one check of a machine.
type CheckName string

// The checks that noded runs on its machine, each with the condition that it verifies.
const (
	CheckFiles    CheckName = "files"    // noded can write its files
	CheckModes    CheckName = "modes"    // other users cannot access the node's keys
	CheckPorts    CheckName = "ports"    // no other program uses the daemons' ports
	CheckSSHD     CheckName = "sshd"     // sshd listens, reads the authorized keys file and accepts the keys
	CheckSessions CheckName = "sessions" // sshd reports which key each session logged in with
	CheckSELinux  CheckName = "selinux"  // files have the right SELinux labels
	CheckSharing  CheckName = "sharing"  // no other node uses the same authorized keys file
)

// CheckSeverity says how much a finding matters.
type CheckSeverity string

// The severities of a CheckFinding, from the most to the least serious.
const (
	CheckFatal   CheckSeverity = "fatal"   // the machine cannot become a node
	CheckError   CheckSeverity = "error"   // a part of Rolekey does not work
	CheckWarning CheckSeverity = "warning" // a part of Rolekey may not work
)

// CheckFinding is a problem that a check has found on a machine.
type CheckFinding struct {
	Check    CheckName     `json:"check"`
	Severity CheckSeverity `json:"severity"`
	Text     string        `json:"text"`
	Remedy   string        `json:"remedy,omitempty"` // how to fix the problem: a shell command if possible, otherwise advice
}

// CheckOmission is a check that did not run, or not completely.
type CheckOmission struct {
	Check  CheckName `json:"check"`
	Reason string    `json:"reason"`
}

// CheckReply is the result of all checks.
type CheckReply struct {
	OK       bool           `json:"ok"`     // true if Findings and Unchecked are both empty
	Member   bool           `json:"member"` // true if the machine is already a node of a cluster
	Passed   []CheckName    `json:"passed"`
	Findings []CheckFinding `json:"findings"`

	// Unchecked lists the checks that apply to this machine, but could not run.
	Unchecked []CheckOmission `json:"unchecked"`

	// Skipped lists the checks that do not apply to this machine.
	Skipped []CheckOmission `json:"skipped"`

	// Report repeats Findings in the format of package finding, which all commands share.
	Report finding.List `json:"report"`

	// Inventory is a human-readable list of a node's sshd listeners and of root's SSH sessions.
	Inventory []string `json:"inventory,omitempty"`
}
