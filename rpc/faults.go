package rpc

import (
	"encoding/json"

	"rolekey/internal/finding/fault"
	"rolekey/internal/finding/textform"
)

// EnforcesMap reports whether the node enforces the whole map that it holds. A node that cannot
// write its authorized_keys refuses calls, but not logins.
func (a MapAck) EnforcesMap() bool { return a.Enforced && !a.Faults.WeakensMap() }

// UnmarshalJSON decodes an acknowledgement and bounds its faults. Releases up to 0.3.0 always send
// "problems", and later ones always "enforced" and "faults". Only an answer with the first and
// neither of the others is judged by its text.
func (a *MapAck) UnmarshalJSON(text []byte) error {
	type members MapAck
	wire := struct {
		*members
		Problems member[[]string]   `json:"problems"`
		Enforced member[bool]       `json:"enforced"`
		Faults   member[fault.List] `json:"faults"`
	}{members: (*members)(a)}
	if err := json.Unmarshal(text, &wire); err != nil {
		return err
	}
	a.Problems = wire.Problems.value
	a.Enforced = wire.Enforced.value
	a.Faults = wire.Faults.value
	if wire.Problems.present && !wire.Enforced.present && !wire.Faults.present {
		a.Enforced = true
		a.Faults = parseFaults(a.Problems, textform.ParseAckProblem)
	}
	a.Enforced = a.EnforcesMap() // by all faults, before some are dropped
	a.Faults = a.Faults.LimitSize()
	return nil
}

// member tells a member of a JSON object that is null from one that is missing.
type member[T bool | []string | fault.List] struct {
	value   T
	present bool
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *member[T]) UnmarshalJSON(text []byte) error {
	m.present = true
	return json.Unmarshal(text, &m.value)
}

func parseFaults(texts []string, parse func(string) fault.Fault) (faults fault.List) {
	for _, text := range texts {
		faults = append(faults, parse(text))
	}
	return faults
}

// ListBlockFaults returns the bounded BlockFaults of a node of any release.
func (s NodeState) ListBlockFaults() fault.List {
	if len(s.BlockFaults) == 0 {
		return parseFaults(s.BlockProblems, textform.ParseBlockProblem).LimitSize()
	}
	return s.BlockFaults.LimitSize()
}

// AddBlockFaults adds to BlockFaults, and to BlockProblems for older masters.
func (s *NodeState) AddBlockFaults(faults ...fault.Fault) {
	s.BlockFaults = append(s.BlockFaults, faults...).LimitSize()
	s.BlockProblems = append(s.BlockProblems, textform.FormatBlockProblems(faults)...)
}

// ListModeFaults returns the bounded ModeFaults of a node of any release.
func (f NodeFacts) ListModeFaults() fault.List {
	if len(f.ModeFaults) == 0 {
		return parseFaults(f.Modes, textform.ParseModeProblem).LimitSize()
	}
	return f.ModeFaults.LimitSize()
}

// ClassifyError returns one of the codes of a failed login, for a node of any release.
func (r SSHProbeResult) ClassifyError() fault.Code { return classifyLogin(r.Fault, r.Error) }

// ClassifyError returns one of the codes of a failed login, for a node of any release.
func (p ProbedLogin) ClassifyError() fault.Code { return classifyLogin(p.Fault, p.Error) }

func classifyLogin(code fault.Code, text string) fault.Code {
	switch code {
	case "":
		return textform.ParseLoginError(text)
	case fault.UnknownHostKey, fault.LoginRefused, fault.NoCommand, fault.TooSlow, fault.Blocked, fault.NoCommonAlgorithm:
		return code
	}
	return fault.Unreachable
}
