package sshd

import (
	"slices"
	"strings"

	"rolekey/internal/report/fault"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// verdict records whether sshd would accept the logins of one candidate.
type verdict struct {
	peer
	queried bool // sshd was queried for at least one of the peer's addresses
	// refused lists the reasons why sshd refuses the peer. It is empty if sshd accepts at least one of
	// the source addresses that the peer's ssh client would use.
	refused fault.List
	unread  fault.List // reasons why sshd reads no key file for the peer's login
	forced  string     // the forced command that sshd runs instead of the requested one, if any
}

func (v *verdict) judge(c sshkeys.Config, a sshkeys.Account, who sshkeys.Visitor) {
	if refused := c.ListFaults(a, who); !v.queried || len(refused) < len(v.refused) {
		v.refused = refused
		for i, f := range refused {
			if isAboutKeyType(f) {
				refused[i].KeyType, refused[i].KeyBits = proposeKeyType(c, who.Keys)
			}
		}
	}

	v.unread = nil
	v.forced = c.Forced()
	v.queried = true
	if err := c.Unread(a); err != nil {
		v.unread = fault.List{{Code: fault.LoginRefused, Text: err.Error(), Setting: "AuthorizedKeysFile", Place: c.At("AuthorizedKeysFile")}}
	}
}

// ListFaults returns the reasons why sshd refuses logins of candidates, each reason once. It adds
// faults for key file settings that noded cannot use. asksNoded is true if sshd gets the keys from
// noded through AuthorizedKeysCommand. In that case, a configuration without a key file is acceptable.
func (l *Logins) ListFaults(asksNoded bool) fault.List {
	names := map[string][]string{}
	var faults fault.List
	for _, v := range l.verdicts {
		for _, f := range v.reasons(asksNoded) {
			if names[f.Text] == nil {
				faults = append(faults, f)
			}
			names[f.Text] = append(names[f.Text], v.name)
		}
	}

	for i, f := range faults {
		if len(names[f.Text]) < len(l.verdicts) {
			faults[i].Text += "; that holds for logins from " + strings.Join(names[f.Text], ", ")
		}
	}

	return slices.Concat(faults, fault.MakeList(fault.UnusedFile, l.ignored...), fault.MakeList(fault.NoPlainFile, l.unplaced...))
}

func (v verdict) reasons(asksNoded bool) fault.List {
	if asksNoded {
		return v.refused
	}
	return slices.Concat(v.refused, v.unread)
}

// Verdicts returns, for each candidate, the reasons why sshd refuses its login and any forced command.
// asksNoded is as for ListFaults.
func (l *Logins) Verdicts(asksNoded bool) []rpc.SSHVerdict {
	var list []rpc.SSHVerdict
	for _, v := range l.verdicts {
		if v.queried {
			list = append(list, rpc.SSHVerdict{Node: v.node, Refused: v.reasons(asksNoded).ListTexts(), Forced: v.forced})
		}
	}
	return list
}
