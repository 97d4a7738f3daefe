package rpc

import (
	"encoding/json"

	"rolekey/internal/report/fault"
	"rolekey/internal/report/textform"
)

// EnforcesMap reports whether the node fully enforces its current map. Enforcement can be partial. For
// example, a node that cannot write authorized_keys refuses RPC calls from a revoked peer, but still
// accepts that peer's SSH logins.
func (a MapAck) EnforcesMap() bool { return a.Enforced && !a.Faults.WeakensMap() }

// UnmarshalJSON decodes an acknowledgement and limits the number and size of its faults.
func (a *MapAck) UnmarshalJSON(text []byte) error {
	type members MapAck
	if err := json.Unmarshal(text, (*members)(a)); err != nil {
		return err
	}

	// Compute Enforced from the complete list of faults, before LimitSize drops some.
	a.Enforced = a.EnforcesMap()
	a.Faults = a.Faults.LimitSize()
	return nil
}

// ListBlockFaults returns s.BlockFaults, limited in size.
func (s NodeState) ListBlockFaults() fault.List { return s.BlockFaults.LimitSize() }

// AddBlockFaults appends faults to s.BlockFaults. It also appends their text to BlockProblems, which the
// remote API serves.
func (s *NodeState) AddBlockFaults(faults ...fault.Fault) {
	s.BlockFaults = append(s.BlockFaults, faults...).LimitSize()
	s.BlockProblems = append(s.BlockProblems, textform.FormatBlockProblems(faults)...)
}

// ListModeFaults returns f.ModeFaults, limited in size.
func (f NodeFacts) ListModeFaults() fault.List { return f.ModeFaults.LimitSize() }

// ClassifyError returns the fault code for the failed login.
func (r SSHProbeResult) ClassifyError() fault.Code { return classifyLogin(r.Fault) }

// ClassifyError returns the fault code for the failed login.
func (p ProbedLogin) ClassifyError() fault.Code { return classifyLogin(p.Fault) }

// classifyLogin limits the code that a node has sent to the known codes of failed logins.
func classifyLogin(code fault.Code) fault.Code {
	switch code {
	case fault.UnknownHostKey, fault.LoginRefused, fault.NoCommand, fault.TooSlow, fault.Blocked, fault.NoCommonAlgorithm:
		return code
	}
	return fault.Unreachable
}
