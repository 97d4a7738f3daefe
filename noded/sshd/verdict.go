package sshd

import (
	"slices"
	"strings"

	"rolekey/rpc"
	"rolekey/sshkeys"
)

// verdict says how sshd treats the logins of a peer.
type verdict struct {
	peer
	heard    bool              // sshd has answered for at least one address
	refused  []string          // why sshd refuses the peer from each address that ssh uses
	unread   error             // why sshd reads the peer's keys from no file
	forced   string            // the command that sshd runs instead of the peer's
	remedies map[string]string // by the reason
}

func (v *verdict) judge(c sshkeys.Config, a sshkeys.Account, who sshkeys.Visitor) {
	refused := c.Judge(a, who)
	if !v.heard || len(refused) < len(v.refused) {
		v.refused, v.remedies = refused, map[string]string{}
		for _, k := range who.Keys {
			for _, why := range c.KindRefusals(k) {
				v.remedies[why] = adviseKeyType(c, k)
			}
		}
	}
	v.unread, v.forced, v.heard = c.Unread(a), c.Forced(), true
}

// Refusals returns why sshd refuses candidates, each reason once. asksNoded says that sshd
// asks noded for the keys: then it does not have to read them from a file.
func (l *Logins) Refusals(asksNoded bool) []string {
	names := map[string][]string{}
	remedies := map[string]string{}
	var reasons []string
	for _, v := range l.verdicts {
		for _, why := range v.reasons(asksNoded) {
			if names[why] == nil {
				reasons = append(reasons, why)
			}
			names[why], remedies[why] = append(names[why], v.name), v.remedies[why]
		}
	}
	for i, why := range reasons {
		if len(names[why]) < len(l.verdicts) {
			reasons[i] = why + "; that holds for logins from " + strings.Join(names[why], ", ")
		}
		if remedies[why] != "" {
			reasons[i] += rpc.RemedyMark + remedies[why]
		}
	}
	return slices.Concat(reasons, l.ignored, l.unplaced)
}

func (v verdict) reasons(asksNoded bool) []string {
	if v.unread == nil || asksNoded {
		return v.refused
	}
	return append(slices.Clone(v.refused), v.unread.Error())
}

// Verdicts returns how sshd treats each candidate.
func (l *Logins) Verdicts(asksNoded bool) []rpc.SSHVerdict {
	var list []rpc.SSHVerdict
	for _, v := range l.verdicts {
		if v.heard {
			list = append(list, rpc.SSHVerdict{Node: v.node, Refused: v.reasons(asksNoded), Forced: v.forced})
		}
	}
	return list
}
