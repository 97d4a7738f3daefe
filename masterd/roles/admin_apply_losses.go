package roles

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// DescribeSubject summarizes which access the person in m loses. The job queue and the steps that run
// after the commit use this summary.
func (p *TeamPlan) DescribeSubject(s *state.State, m MemberPlan) opcode.Subject {
	taken, kept := p.lost.SumTaken(m.Name), p.lost.SumKept(m.Name)
	out := opcode.Subject{Name: m.Name, Removed: m.Next == nil, LosesKeys: taken&LossKey != 0, Narrowed: kept&LossLimits != 0}
	// The second condition covers a person who loses nodes and gets different keys in the same change.
	out.LosesNodes = kept&LossNodes != 0 || (m.Next != nil && len(m.Nodes.Lost) > 0)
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
	isPassedOn := slices.ContainsFunc(p.People, func(o MemberPlan) bool { return o.Next != nil && o.Next.Recipient == m.Old.Recipient })
	return m.takesRecipient || (m.LostRecipient() && !isPassedOn)
}

// setsLimit reports whether a change to a person's access adds one of these restrictions:
//   - The access expires earlier.
//   - The access is limited to a new or different set of nodes.
//   - The allowed login sources are limited for the first time, or lose an entry.
//
// Such a change is treated as a revocation even if nobody loses access immediately. The corresponding
// options of "gnt-cluster admin modify" are treated the same way.
func setsLimit(s *state.State, old, next *state.Admin) bool {
	endsEarlier := !next.Until.IsZero() && (old.Until.IsZero() || next.Until.Before(old.Until))
	return endsEarlier || (next.Scope != nil && !next.Scope.Equal(old.Scope)) || (len(old.SSH) > 0 && dropsEntries(s.Origins(old), s.Origins(next)))
}

// dropsEntries reports whether an entry of the old allowlist (was) is missing from the new one
// (is). An empty list permits everything. Entries are compared as text, so replacing a network with
// a wider one also drops an entry.
func dropsEntries(was, is []string) bool {
	return len(is) > 0 && (len(was) == 0 || slices.ContainsFunc(was, func(e string) bool { return !slices.Contains(is, e) }))
}
