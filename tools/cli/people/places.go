package people

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"rolekey/internal/input/teamfile"
	"rolekey/internal/slack"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// A typo in a person's allowed source addresses (--from, called places here) could lock all
// administrators out of the master. The master cannot detect such a typo, so this file compares the new
// addresses with the open SSH connections. On a terminal, the command asks for confirmation if a
// connection would be excluded and nobody else is sure to keep access to the master. In all other
// cases, it only warns if the connection in which it runs would be excluded.
//
// Errors during this check are ignored, so that the check cannot block a revocation. The request that
// makes the change will report such errors.

// confirmPlaces asks for confirmation if the named person's new source addresses (--from) might lock
// all administrators out of the master. It is used by "admin add" and "admin modify".
func confirmPlaces(ctx context.Context, a *core.App, f *accessFlags, name string, from *[]string) error {
	if from == nil || len(*from) == 0 {
		return nil
	}

	warned, err := confirmLogins(ctx, a, f, func(present []wire.Person) (next []wire.Person) {
		for _, p := range present {
			if p.Name == name {
				p.From = *from
			}
			next = append(next, p)
		}
		return next
	})
	if !warned {
		warnOfOwnPlace(ctx, a, f.s, map[string][]string{name: *from})
	}
	return err
}

// confirmTeamPlaces asks for confirmation if the login sources ("from") in a team file might lock all
// administrators out of the master.
func confirmTeamPlaces(ctx context.Context, a *core.App, f *accessFlags, people []teamfile.Person) error {
	warned, err := confirmLogins(ctx, a, f, func([]wire.Person) (next []wire.Person) {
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

	if !warned {
		places := map[string][]string{}
		for _, p := range people {
			places[p.Name] = p.From
		}
		warnOfOwnPlace(ctx, a, f.s, places)
	}
	return err
}

// confirmLogins asks for confirmation on a terminal if a change of allowed source addresses might lock
// all administrators out of the master. A dry run only warns. warned is true if the warning was
// printed, with or without the question.
//
// The callback simulates the change. It receives the people who can currently log in to the master, and
// returns the people who can do so afterwards.
func confirmLogins(ctx context.Context, a *core.App, f *accessFlags, change func(present []wire.Person) []wire.Person) (warned bool, err error) {
	var present []wire.Person
	if _, typed := a.In.(*console.Keyboard); !typed || !a.IsInteractive() || f.force || a.Client.Get(ctx, "/2/administrators", &present) != nil {
		return false, nil
	}

	present = slices.DeleteFunc(present, func(p wire.Person) bool { return !canLogInToMaster(p) })
	if len(present) == 0 {
		return false, nil
	}

	name, addr := findExcludedConnection(ctx, a, present, change(present))
	if name == "" {
		return false, nil
	}

	a.PrintWarning("WARNING: %s is connected from %s, which the new places exclude. That connection ends, "+
		"and no other administrator is known to be able to log in to the master.", name, addr)
	if f.s.DryRun {
		return true, nil
	}
	return true, a.RequireConfirmation("Change the places? (--yes-do-it does not ask.)")
}

// warnOfOwnPlace warns if a change of --from excludes the SSH connection in which this command runs.
// places maps people's names to their new login sources. Nothing is printed unless both the key and the
// client address of the connection are known.
func warnOfOwnPlace(ctx context.Context, a *core.App, s core.Submission, places map[string][]string) {
	key, own := a.FindSessionKey(ctx), findOwnConnection(a)
	if key == "" || !own.IsValid() {
		return
	}

	ctx, cancel := slack.WithTimeout(ctx, ownKeyTimeout)
	defer cancel()

	var people []wire.Person
	_ = a.Client.Get(ctx, "/2/administrators", &people) // after an error, the list is empty
	for _, p := range people {
		isCaller := slices.ContainsFunc(p.SSH, func(k wire.PersonKey) bool { return k.Fingerprint == key })
		// If the present sources already exclude the address, the login did not use Rolekey's line.
		if isCaller && excludesAddress(ctx, a, places[p.Name], own.Addr()) && !excludesAddress(ctx, a, p.From, own.Addr()) {
			a.PrintWarning("WARNING: You are logged in as %s from %s, which the new places exclude, so this connection %s end.",
				p.Name, own.Addr(), s.ChooseWording("will", "would"))
		}
	}
}

// excludesAddress reports whether the given login sources are certain to forbid logins from addr. The
// result is false if the list is empty, or has a source that resolves to no network, such as "anywhere"
// or a node that cannot be looked up.
func excludesAddress(ctx context.Context, a *core.App, places []string, addr netip.Addr) bool {
	mayAllow := func(place string) bool {
		networks := resolvePlaces(ctx, a, []string{place})
		return len(networks) == 0 || slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(addr) })
	}
	return len(places) > 0 && !slices.ContainsFunc(places, mayAllow)
}

// canLogInToMaster reports whether p has SSH keys that are authorized on all nodes, and thus on the master.
func canLogInToMaster(p wire.Person) bool {
	return len(p.SSH) > 0 && len(p.On) == 0 && (p.NodeCount == nil || *p.NodeCount > 0) && !slices.Contains(p.Suspended, string(state.ReturnedScope))
}

// findExcludedConnection looks for an open SSH connection from an address that a change of --from would
// forbid. It returns the connected person's name and the client address, or an empty name if there is
// no such connection. The two lists hold the people who can log in to the master before and after the
// change.
//
// The name is also empty if a lockout is ruled out. That is the case if somebody may log in from
// anywhere after the change, or keeps all previous addresses.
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
	// If the request fails, only this command's own connection is checked.
	_ = a.Client.Get(ctx, "/2/sessions", &all)
	for _, p := range next {
		for _, from := range listConnections(a, all.Sessions, p) {
			if allowed := places[p.Name]; len(allowed) > 0 && !slices.ContainsFunc(allowed, func(n netip.Prefix) bool { return n.Contains(from) }) {
				return p.Name, from
			}
		}
	}
	return "", addr
}

// keepsPlaces reports whether each of a person's previously allowed networks (was) lies within one
// of the new networks (next). If the list was is empty, logins were allowed from anywhere, and the
// result is false.
func keepsPlaces(was, next []netip.Prefix) bool {
	return len(was) > 0 && !slices.ContainsFunc(was, func(p netip.Prefix) bool {
		return !slices.ContainsFunc(next, func(n netip.Prefix) bool { return n.Bits() <= p.Bits() && n.Contains(p.Addr()) })
	})
}

// resolvePlaces converts login sources (networks, addresses or node:NAME) to network prefixes. It skips
// sources that it cannot parse or resolve.
func resolvePlaces(ctx context.Context, a *core.App, places []string) (list []netip.Prefix) {
	for _, text := range places {
		var n wire.Node
		if ref, ok := strings.CutPrefix(text, state.OriginNode); ok {
			// If the lookup fails, n has no addresses and the node is skipped.
			_ = a.Client.Get(ctx, core.BuildNodePath(ref, ""), &n)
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

// listConnections returns the client addresses of the SSH sessions that belong, or may belong, to
// person p. The given sessions come from the nodes' reports, and so include the connection that --via
// opens.
//
// If no session matches, listConnections falls back to the SSH connection in which this command runs.
// The fallback is skipped if that connection is known to use somebody else's key.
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

// findOwnConnection returns the client address of the SSH connection in which this command runs on a
// node. It returns the zero value if there is no such connection.
func findOwnConnection(a *core.App) netip.AddrPort {
	words := strings.Fields(os.Getenv("SSH_CONNECTION"))
	if server, err := a.Remote.SelectServer(); len(words) < 2 || server != nil || err != nil {
		return netip.AddrPort{}
	}
	client, _ := netip.ParseAddrPort(net.JoinHostPort(words[0], words[1])) // a parse error yields the zero value
	return netip.AddrPortFrom(client.Addr().Unmap().WithZone(""), client.Port())
}
