package roles

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// DescribeSubject says what a person loses, for the queue and for the steps after the commit.
func (p *TeamPlan) DescribeSubject(s *state.State, m MemberPlan) opcode.Subject {
	out := opcode.Subject{Name: m.Name, Removed: m.Next == nil, LosesKeys: len(p.ListRevokedKeys(m)) > 0}
	out.LosesNodes = m.Next != nil && len(m.Nodes.Lost) > 0 || m.Rename != nil && len(m.Rename.Nodes.Lost) > 0
	out.Narrowed = m.Next != nil && slices.ContainsFunc(s.Admins, func(old state.Admin) bool { return narrowsKeys(s, &old, m.Next) })
	out.Revokes = out.Removed || out.Narrowed || out.LosesNodes || len(m.Lost) > 0 || m.LostRecipient() ||
		!m.Added && (endsEarlier(&m.Old, m.Next) || m.Next.Scope != nil && !m.Next.Scope.Equal(m.Old.Scope))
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

// narrowsKeys reports whether the next record has SSH keys of the old one, and may allow them less.
func narrowsKeys(s *state.State, old, next *state.Admin) bool {
	if !slices.ContainsFunc(next.SSH, func(k cluster.SSHKey) bool { return HasSSHKey(old.SSH, k) }) {
		return false
	}
	isStricter := func(k cluster.SSHKey) bool {
		was, is := old.Options.Find(k), next.Options.Find(k)
		return HasSSHKey(old.SSH, k) && (is.VerifyRequired && !was.VerifyRequired || was.NoTouchRequired && !is.NoTouchRequired)
	}
	return endsEarlier(old, next) || dropsEntries(s.Origins(old), s.Origins(next)) || slices.ContainsFunc(next.SSH, isStricter)
}

func endsEarlier(old, next *state.Admin) bool {
	return !next.Until.IsZero() && (old.Until.IsZero() || next.Until.Before(old.Until))
}

// dropsEntries reports whether a limit lacks an entry of the earlier one. An empty list is no limit.
func dropsEntries(was, is []string) bool {
	return len(is) > 0 && (len(was) == 0 || slices.ContainsFunc(was, func(e string) bool { return !slices.Contains(is, e) }))
}
