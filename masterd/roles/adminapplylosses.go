package roles

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/internal/losses"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// DescribeSubject says what a person loses, for the queue and for the steps after the commit.
func (p *TeamPlan) DescribeSubject(s *state.State, m MemberPlan) opcode.Subject {
	taken, kept := p.lost.SumTaken(m.Name), p.lost.SumKept(m.Name)
	out := opcode.Subject{Name: m.Name, Removed: m.Next == nil, LosesKeys: taken&losses.Key != 0, Narrowed: kept&losses.Limits != 0}
	out.LosesNodes = kept&losses.Nodes != 0 || (m.Next != nil && len(m.Nodes.Lost) > 0) // also with other keys
	out.Revokes = taken|kept != 0 || out.Removed || (!m.Added && setsLimit(s, &m.Old, m.Next))
	return out
}

// ListRevokedKeys returns the SSH keys that a person loses and no other person gets.
func (p *TeamPlan) ListRevokedKeys(m MemberPlan) []cluster.SSHKey {
	lost := m.Lost
	for _, other := range p.People {
		if other.Next != nil {
			lost = WithoutSSHKeys(lost, other.Next.SSH)
		}
	}
	return lost
}

// RevokesRecipient reports whether a person loses a recipient key that no other person gets.
func (p *TeamPlan) RevokesRecipient(m MemberPlan) bool {
	return m.LostRecipient() && !slices.ContainsFunc(p.People, func(o MemberPlan) bool { return o.Next != nil && o.Next.Recipient == m.Old.Recipient })
}

// setsLimit reports whether a record has a limit that the old one lacks. Like the same option of admin
// modify, that is a revocation even if nobody loses access by it at present.
func setsLimit(s *state.State, old, next *state.Admin) bool {
	endsEarlier := !next.Until.IsZero() && (old.Until.IsZero() || next.Until.Before(old.Until))
	return endsEarlier || (next.Scope != nil && !next.Scope.Equal(old.Scope)) || (len(old.SSH) > 0 && dropsEntries(s.Origins(old), s.Origins(next)))
}

// dropsEntries reports whether a limit lacks an entry of the earlier one. An empty list is no limit.
func dropsEntries(was, is []string) bool {
	return len(is) > 0 && (len(was) == 0 || slices.ContainsFunc(was, func(e string) bool { return !slices.Contains(is, e) }))
}
