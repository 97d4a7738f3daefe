package rpc

import (
	"encoding/json"

	"rolekey/internal/finding/fault"
	"rolekey/internal/finding/textform"
)

// EnforcesMap reports whether the node fully enforces its current map. Enforcement can be partial. For
// example, a node that cannot write authorized_keys refuses RPC calls from a revoked peer, but still
// accepts that peer's SSH logins.
func (a MapAck) EnforcesMap() bool { return a.Enforced && !a.Faults.WeakensMap() }

// UnmarshalJSON decodes an acknowledgement and limits the number and size of its faults. Releases up to
// 0.3.0 always send "problems", and later ones always send "enforced" and "faults". If "problems" is
// the only one of the three that is present, Enforced and Faults are derived from its text.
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

	// Compute Enforced from the complete list of faults, before LimitSize drops some.
	a.Enforced = a.EnforcesMap()
	a.Faults = a.Faults.LimitSize()
	return nil
}

// member decodes one member of a JSON object and records whether it was present, so that null can be
// distinguished from a missing member.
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

// ListBlockFaults returns s.BlockFaults, limited in size. For a node of an older release, it parses the
// faults from the text in BlockProblems.
func (s NodeState) ListBlockFaults() fault.List {
	if len(s.BlockFaults) == 0 {
		return parseFaults(s.BlockProblems, textform.ParseBlockProblem).LimitSize()
	}
	return s.BlockFaults.LimitSize()
}

// AddBlockFaults appends faults to s.BlockFaults. It also appends their text to BlockProblems, which
// masters of older releases read.
func (s *NodeState) AddBlockFaults(faults ...fault.Fault) {
	s.BlockFaults = append(s.BlockFaults, faults...).LimitSize()
	s.BlockProblems = append(s.BlockProblems, textform.FormatBlockProblems(faults)...)
}

// ListModeFaults returns f.ModeFaults, limited in size. For a node of an older release, it parses the
// faults from the text in Modes.
func (f NodeFacts) ListModeFaults() fault.List {
	if len(f.ModeFaults) == 0 {
		return parseFaults(f.Modes, textform.ParseModeProblem).LimitSize()
	}
	return f.ModeFaults.LimitSize()
}

// ClassifyError returns the fault code for the failed login. If the node runs an older release that
// sends no code, it derives the code from the text in Error.
func (r SSHProbeResult) ClassifyError() fault.Code { return classifyLogin(r.Fault, r.Error) }

// ClassifyError returns the fault code for the failed login. If the node runs an older release that
// sends no code, it derives the code from the text in Error.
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
