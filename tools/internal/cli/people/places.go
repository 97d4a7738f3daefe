package people

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"rolekey/internal/input/teamfile"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/keyboard"
)

// The master cannot tell whether a place is a typing error. So on a terminal, a command asks before new
// places exclude a connection of the last people who can log in to the master. These checks ignore
// errors, which must not stop a revocation: the request itself reports them.

// confirmPlaces asks before admin add or modify gives a person such places.
func confirmPlaces(ctx context.Context, a *core.App, f *accessFlags, name string, from *[]string) error {
	if from == nil || len(*from) == 0 {
		return nil
	}
	return confirmLogins(ctx, a, f, func(present []wire.Person) (next []wire.Person) {
		for _, p := range present {
			if p.Name == name {
				p.From = *from
			}
			next = append(next, p)
		}
		return next
	})
}

// confirmTeamPlaces is confirmPlaces for admin apply.
func confirmTeamPlaces(ctx context.Context, a *core.App, f *accessFlags, people []teamfile.Person) error {
	return confirmLogins(ctx, a, f, func([]wire.Person) (next []wire.Person) {
		for _, p := range people {
			isScoped := len(p.On) > 0 && !slices.Equal(p.On, []string{state.ScopeAll})
			if len(p.Keys) == 0 || isScoped || (!p.Until.IsZero() && !p.Until.After(a.Now())) {
				continue
			}
			person := wire.Person{Name: p.Name, From: p.From}
			for _, k := range p.Keys {
				person.SSH = append(person.SSH, wire.PersonKey{Fingerprint: k.Fingerprint()})
			}
			next = append(next, person)
		}
		return next
	})
}

// confirmLogins asks if it is necessary. change gets the people who can log in to the master, and returns
// those who can afterwards. A dry run only warns.
func confirmLogins(ctx context.Context, a *core.App, f *accessFlags, change func(present []wire.Person) []wire.Person) error {
	var present []wire.Person
	if _, typed := a.OpenInput().(*keyboard.Reader); !typed || !a.IsInteractive() || f.force || a.Client.Get(ctx, "/2/administrators", &present) != nil {
		return nil
	}
	present = slices.DeleteFunc(present, func(p wire.Person) bool { return !opensMaster(p) })
	if len(present) == 0 {
		return nil
	}
	name, addr := findExcludedConnection(ctx, a, present, change(present))
	if name == "" {
		return nil
	}
	a.PrintWarning("WARNING: %s is connected from %s, which the new places exclude. That connection ends, "+
		"and no other administrator is known to be able to log in to the master.", name, addr)
	if f.s.DryRun {
		return nil
	}
	return a.RequireConfirmation("Change the places? (--yes-do-it does not ask.)")
}

// opensMaster reports whether the SSH keys of a person are in force on all nodes.
func opensMaster(p wire.Person) bool {
	return len(p.SSH) > 0 && len(p.On) == 0 && (p.NodeCount == nil || *p.NodeCount > 0) && !slices.Contains(p.Suspended, string(state.ReturnedScope))
}

// findExcludedConnection returns a person and the address of a connection that the person's next places
// exclude. The name is "" if there is none, or if somebody has no limit or keeps all places.
func findExcludedConnection(ctx context.Context, a *core.App, present, next []wire.Person) (name string, addr netip.Addr) {
	places := map[string][]netip.Prefix{}
	for _, p := range next {
		i := slices.IndexFunc(present, func(was wire.Person) bool { return was.Name == p.Name })
		places[p.Name] = resolvePlaces(ctx, a, p.From)
		if len(p.From) == 0 || slices.Contains(p.From, "anywhere") ||
			(i >= 0 && keepsPlaces(resolvePlaces(ctx, a, present[i].From), places[p.Name])) {
			return "", addr
		}
	}
	var all wire.Sessions
	_ = a.Client.Get(ctx, "/2/sessions", &all) // without the list, only this command's own connection is known
	for _, p := range next {
		for _, from := range listConnections(a, all.Sessions, p) {
			if allowed := places[p.Name]; len(allowed) > 0 && !slices.ContainsFunc(allowed, func(n netip.Prefix) bool { return n.Contains(from) }) {
				return p.Name, from
			}
		}
	}
	return "", addr
}

// keepsPlaces reports whether each of the earlier networks lies within one of the next. Without earlier
// ones there was no limit.
func keepsPlaces(was, next []netip.Prefix) bool {
	return len(was) > 0 && !slices.ContainsFunc(was, func(p netip.Prefix) bool {
		return !slices.ContainsFunc(next, func(n netip.Prefix) bool { return n.Bits() <= p.Bits() && n.Contains(p.Addr()) })
	})
}

// resolvePlaces returns the networks of those places that it can read.
func resolvePlaces(ctx context.Context, a *core.App, places []string) (list []netip.Prefix) {
	for _, text := range places {
		var n wire.Node
		if ref, ok := strings.CutPrefix(text, state.OriginNode); ok {
			_ = a.Client.Get(ctx, core.BuildNodePath(ref, ""), &n) // an unknown node has no addresses
		} else if addr, err := netip.ParseAddr(text); err == nil && !addr.IsUnspecified() {
			n.Addresses = []netip.Addr{addr.Unmap()}
		} else if p, err := netip.ParsePrefix(text); err == nil {
			list = append(list, p)
		}
		for _, addr := range n.Addresses {
			list = append(list, netip.PrefixFrom(addr, addr.BitLen()))
		}
	}
	return list
}

// listConnections returns the addresses of the SSH connections that are or may be a person's. The nodes
// report them, so they include the one that --via opens. If none is listed, the connection in which this
// command runs counts, unless it is known to have another key.
func listConnections(a *core.App, sessions []wire.Session, p wire.Person) (list []netip.Addr) {
	own := findOwnConnection(a)
	for _, s := range sessions {
		from := netip.AddrPortFrom(s.From.Addr().Unmap(), s.From.Port())
		switch {
		case !from.IsValid():
		case slices.Contains(s.Possible, p.Name) || slices.ContainsFunc(p.SSH, func(k wire.PersonKey) bool { return k.Fingerprint == s.Key }):
			list = append(list, from.Addr())
		case from == own && (s.Method != "" || len(s.Possible) > 0):
			own = netip.AddrPort{}
		}
	}
	if len(list) == 0 && own.IsValid() {
		return []netip.Addr{own.Addr()}
	}
	return list
}

// findOwnConnection returns the client of the SSH connection in which this command runs on a node, or the
// zero value.
func findOwnConnection(a *core.App) netip.AddrPort {
	words := strings.Fields(os.Getenv("SSH_CONNECTION"))
	if server, err := a.Remote.SelectServer(); len(words) < 2 || server != nil || err != nil {
		return netip.AddrPort{}
	}
	client, _ := netip.ParseAddrPort(net.JoinHostPort(words[0], words[1])) // zero if it is none
	return netip.AddrPortFrom(client.Addr().Unmap().WithZone(""), client.Port())
}
