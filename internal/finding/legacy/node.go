package legacy

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"rolekey/internal/finding/fault"
)

// Parts of a node's answers.
const (
	NodeUnfinished   = "apply: not finished yet"
	NodeSSHDPrefix   = "sshd: "
	NodeSSHDTrial    = "authorized_keys stays in use until noded has tested that sshd asks it"
	NodeRemedyPrefix = ". Remedy: "
	NodeSymbolicLink = " is a symbolic link"
	LoginHostKey     = "host key"
	LoginNoCommand   = "no command runs"
	LoginTooSlow     = "sshd answers too slowly"
	LoginBlocked     = "sshd blocks this client"
	UnitDue          = "it is due"
	UnexpectedStatus = "unexpected answer with status %d"
)

// ackPrefixes begin the problems that leave a map enforced. All others must begin with "apply".
var ackPrefixes = map[fault.Code]string{
	fault.MapUnsaved: "current: ", fault.ChainUnsaved: "chain: ", fault.RosterUnsaved: "roster: ",
	fault.NotDerived: "derive: ", fault.SSHDRefuses: NodeSSHDPrefix,
}

// FormatAckProblems returns the member "problems" of an acknowledgement.
func FormatAckProblems(faults fault.List) (problems []string) {
	for _, f := range faults {
		switch f.Code {
		case fault.Unfinished:
			f.Text = NodeUnfinished
		case fault.SSHDTrial:
			f.Text = NodeSSHDTrial
		case fault.SSHDSetup:
		default:
			f.Text = cmp.Or(ackPrefixes[f.Code], "apply: ") + f.Text
		}
		problems = append(problems, f.Text)
	}
	return problems
}

// ParseAckProblem reads one of these problems.
func ParseAckProblem(text string) fault.Fault {
	for code, prefix := range ackPrefixes {
		if rest, ok := strings.CutPrefix(text, prefix); ok {
			return fault.Fault{Code: code, Text: rest}
		}
	}
	switch {
	case text == NodeUnfinished:
		return fault.Fault{Code: fault.Unfinished, Text: text}
	case strings.HasPrefix(text, "apply"):
		return fault.Fault{Code: fault.NotApplied, Text: strings.TrimPrefix(text, "apply: ")}
	case text == NodeSSHDTrial:
		return fault.Fault{Code: fault.SSHDTrial, Text: text}
	}
	return fault.Fault{Code: fault.SSHDSetup, Text: text}
}

// FormatBlockProblems returns the member "block_problems" of a node's state.
func FormatBlockProblems(faults fault.List) (problems []string) {
	for _, f := range faults {
		if command := f.FormatKeyChange(); command != "" {
			f.Text += NodeRemedyPrefix + command
		}
		problems = append(problems, f.Text)
	}
	return problems
}

// ParseBlockProblem reads one of these problems. Any other remedy than a change of the keys stays text.
func ParseBlockProblem(problem string) fault.Fault {
	text, remedy, _ := strings.Cut(problem, NodeRemedyPrefix)
	keyType, bits, _ := strings.Cut(strings.TrimPrefix(remedy, "gnt-cluster modify --ssh-key-type="), " --ssh-key-bits=")
	f := fault.Fault{Code: fault.LoginRefused, Text: text, KeyType: keyType}
	if f.KeyBits, _ = strconv.Atoi(bits); remedy == "" || f.FormatKeyChange() != remedy {
		f = fault.Fault{Code: fault.LoginRefused, Text: problem}
	}
	if strings.Contains(text, "MaxSessions") {
		f.Code = fault.NoCommand
	}
	return f
}

// ParseModeProblem reads an item of the member "modes" of a node's facts.
func ParseModeProblem(text string) fault.Fault {
	if strings.HasSuffix(text, NodeSymbolicLink) {
		return fault.Fault{Code: fault.SymbolicLink, Text: text}
	}
	return fault.Fault{Code: fault.WrongMode, Text: text}
}

// ParseLoginError reads the error of a login. NoCommand is first, because it quotes a shell's output.
func ParseLoginError(text string) fault.Code {
	for _, f := range (fault.List{
		{Code: fault.NoCommand, Text: LoginNoCommand},
		{Code: fault.TooSlow, Text: LoginTooSlow},
		{Code: fault.Blocked, Text: LoginBlocked},
		{Code: fault.UnknownHostKey, Text: LoginHostKey},
		{Code: fault.LoginRefused, Text: "unable to authenticate"},
		{Code: fault.LoginRefused, Text: "handshake failed: EOF"},
	}) {
		if strings.Contains(text, f.Text) {
			return f.Code
		}
	}
	return fault.Unreachable
}

// IsUnknownLocalCall reports whether an older daemon does not know a call on its socket.
func IsUnknownLocalCall(err error) bool {
	return strings.Contains(err.Error(), fmt.Sprintf(UnexpectedStatus, 404))
}

// IsUnitDue reports whether the problem of a unit says that its reload has not failed.
func IsUnitDue(problem string) bool { return problem == UnitDue }
