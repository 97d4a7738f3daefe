package state

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"rolekey/cluster"
)

// OriginNode begins the name of a node in the list of places from which a person may log in.
// originGone begins that of a node which is no longer in the cluster.
const (
	OriginNode = "node:"
	originGone = "removed-node:"
)

// Origins lists where the SSH keys of a person may be used from: networks, addresses and
// nodes.
func (s *State) Origins(a *Admin) []string {
	var out []string
	for _, p := range a.From {
		out = append(out, originText(p))
	}
	for _, id := range a.FromNodes {
		out = append(out, s.describeNodeRef(id))
	}
	return out
}

// describeNodeRef returns node:NAME, or removed-node:NAME.
func (s *State) describeNodeRef(id cluster.NodeID) string {
	if n := s.Nodes[id]; n != nil {
		return OriginNode + string(n.Name)
	}
	if t, ok := s.WasRemoved(id); ok {
		return originGone + string(t.Name)
	}
	return originGone + id.String()
}

// originText leaves out the prefix length of a single address.
func originText(p netip.Prefix) string {
	if p.IsSingleIP() {
		return strings.TrimSuffix(p.String(), "/"+strconv.Itoa(p.Bits()))
	}
	return p.String()
}

// LogsIn reports whether the SSH keys of a person open all nodes at that time.
func (s *State) LogsIn(a *Admin, at time.Time) bool { return !s.isScoped(a) && s.HasLogin(a, at) }

// LastKeys says which kinds of keys no administrator would have any more if the record of
// this person became next. next is nil if the person is removed.
func (s *State) LastKeys(name string, next *Admin, now time.Time) (kinds []string) {
	admins := slices.DeleteFunc(slices.Clone(s.Admins), func(a Admin) bool { return a.Name == name })
	if next != nil {
		admins = append(admins, *next)
	}
	return s.ListLostKinds(admins, now)
}

// ListLostKinds says which kinds of keys no administrator would have any more with these records.
func (s *State) ListLostKinds(admins []Admin, now time.Time) (kinds []string) {
	after := *s
	after.Admins = admins
	logsIn := func(a Admin) bool { return s.LogsIn(&a, now) }
	if slices.ContainsFunc(s.Admins, logsIn) && !slices.ContainsFunc(after.Admins, logsIn) {
		kinds = append(kinds, "SSH key")
	}
	unlocks := func(a Admin) bool { return a.Recipient != "" && !a.Expired(now) }
	lost := slices.ContainsFunc(s.Admins, unlocks) && !slices.ContainsFunc(after.Admins, unlocks) && s.Lock.Shared == ""
	if lost || (len(s.Recipients()) > 0 && len(after.Recipients()) == 0) {
		kinds = append(kinds, "recipient key")
	}
	return kinds
}
