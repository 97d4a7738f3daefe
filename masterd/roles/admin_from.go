package roles

import (
	"net/netip"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/lists"
	"rolekey/masterd/state"
)

// changeFrom applies r.From to the given person. r.From lists the networks and nodes from which the
// person's SSH keys may be used.
func (r AdminRequest) changeFrom(s *state.State, a *state.Admin) error {
	switch {
	case len(a.SSH) == 0 && r.From != nil && len(*r.From) > 0:
		return refuseLimitWithoutKey(r.Name, "from")
	case len(a.SSH) == 0:
		a.From, a.FromNodes = nil, nil
		return nil
	case r.From == nil:
		return r.keepFrom(s, a)
	}

	a.From, a.FromNodes = nil, nil
	for _, text := range *r.From {
		if ref, ok := strings.CutPrefix(text, state.OriginNode); ok {
			n, err := Find(s, ref)
			if err != nil {
				return err
			}
			a.FromNodes = lists.AppendNew(a.FromNodes, n.UUID)
			continue
		}

		p, err := parseFrom(text)
		if err != nil {
			return err
		}
		a.From = lists.AppendNew(a.From, p)
	}

	if len(a.From) > candmap.MaxFrom {
		return refuse(WrongInput, "%s would have %d source networks, the limit is %d", r.Name, len(a.From), candmap.MaxFrom)
	}
	return nil
}

// refuseLimitWithoutKey returns the error for restricting the SSH access of a person who has no SSH
// key. limit is "from" or "on", the name of both the command-line option and the team file field.
func refuseLimitWithoutKey(name, limit string) error {
	return refuse(WrongInput, "%s has no SSH key, so there is nothing that --%s could limit", name, limit).
		withFileMessage("%s has no SSH key that %q could limit: add ssh_keys, or delete %[2]q", name, limit)
}

// keepFrom keeps the person's allowed login sources, except for nodes that have left the cluster. It
// returns an error if that would drop the last source, because an empty list means "from anywhere".
func (r AdminRequest) keepFrom(s *state.State, a *state.Admin) error {
	gone := func(id cluster.NodeID) bool { return s.Node(id) == nil }
	kept := slices.DeleteFunc(slices.Clone(a.FromNodes), gone)
	if len(a.FromNodes) > 0 && len(a.From)+len(kept) == 0 {
		return refuse(WrongState, "%s may log in only from nodes that are no longer in the cluster", r.Name).
			withHint("Say where from: gnt-cluster admin modify %s --from PLACE", r.Name).withFileHint(otherPlaceHint)
	}
	a.FromNodes = kept
	if len(kept) == 0 {
		a.FromNodes = nil
	}
	return nil
}

// parseFrom parses an allowed login source, which is a network in CIDR notation or a single IP address.
func parseFrom(text string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(text); err == nil {
		text = netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()).String()
	}

	p, err := netip.ParsePrefix(text)
	switch {
	case err != nil:
		return p, refuse(WrongInput, "'%.80s' is no network: want one such as 192.0.2.0/24, an address, or node:NAME for a node of the cluster", text)
	case p.Addr().Is4In6():
		return p, refuse(WrongInput, "%s is an IPv4 network written as IPv6: want one such as 192.0.2.0/24", p)
	case p != p.Masked():
		return p, refuse(WrongInput, "%s is no network: want %s, or %s for one machine", p, p.Masked(), p.Addr())
	case p.Bits() == 0:
		return p, refuse(WrongInput, "%s is every address; leave it out", p)
	case !CanBeSource(p):
		return p, refuse(WrongInput, "No connection comes from %s, so the keys would open nothing", p).
			withHint("To allow every address, write anywhere instead").withFileHint(`To allow every address, write from = ["anywhere"]`)
	}
	return p, nil
}

// originNotices returns a warning for each person whose allowed login sources include n, a node that is
// about to be removed.
func originNotices(s *state.State, n *state.Node) (out []Message) {
	after := PreviewNode(s, n.UUID, nil)
	for _, a := range s.Admins {
		switch {
		case !slices.Contains(a.FromNodes, n.UUID):
		case !HasPlace(after, &a):
			out = append(out, warnOfPerson("last-origin-lost", a.Name, "can log in only from node "+string(n.Name)+", and so loses all SSH access",
				adviseModify("to allow other places", a.Name, "--from PLACE")))
		default:
			out = append(out, warnOfPerson("origin-lost", a.Name, "can no longer log in from node "+string(n.Name)))
		}
	}
	return out
}
