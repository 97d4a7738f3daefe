package roles_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/input/recipients/keytest"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	_ "rolekey/tests/harness/seeded"
)

const recipientKey = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

var names = []string{"alice", "bob", "carol"}

// newLab returns a cluster of four nodes. Nodes 3 and 4 can be in scopes.
func newLab(t statetest.TB) *statetest.Lab {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelScopes})
	for i := 2; i <= 4; i++ {
		l.Add(i)
	}
	l.Isolate(3)
	l.Isolate(4)
	return l
}

func makeKey(i int) cluster.SSHKey { return statetest.SSHKey(i, "of a person") }

// drawPeople returns a change that replaces all people. Keys pass freely between them.
func drawPeople(t *rapid.T, s *state.State) state.AdminsChange {
	c := state.AdminsChange{Was: s.AdminsVersion()}
	owners := rapid.SliceOfN(rapid.IntRange(-1, len(names)-1), 3, 3).Draw(t, "owners")
	for i, name := range names {
		a := state.Admin{Name: name}
		if old := s.Admin(name); old != nil && rapid.Bool().Draw(t, "keeps the limits") {
			a, a.SSH = *old, nil
		} else {
			drawLimits(t, &a)
		}
		for k, owner := range owners {
			if owner == i {
				a.SSH = append(a.SSH, makeKey(k))
			}
		}
		if len(a.SSH) > 0 {
			c.Set = append(c.Set, a)
		} else if s.Admin(name) != nil {
			c.Remove = append(c.Remove, name)
		}
	}
	return c
}

func drawLimits(t *rapid.T, a *state.Admin) {
	networks := rapid.SampledFrom([]string{"10.77.0.0/16", "192.0.2.0/24", "192.0.2.0/25", "2001:db8::/32", "0.0.0.0/32"})
	for _, text := range rapid.SliceOfNDistinct(networks, 0, 2, rapid.ID).Draw(t, "from") {
		a.From = append(a.From, netip.MustParsePrefix(text))
	}
	a.FromNodes = rapid.SampledFrom([][]cluster.NodeID{nil, {statetest.ID(2)}, {statetest.ID(3)}}).Draw(t, "bastions")
	a.Until = rapid.SampledFrom([]time.Time{{}, {}, moments[0].Add(-time.Minute), moments[1], moments[2]}).Draw(t, "until")
	a.Scope = rapid.SampledFrom([]*state.Scope{
		nil, nil, nil, {Nodes: []cluster.NodeID{statetest.ID(3)}}, {Nodes: []cluster.NodeID{statetest.ID(1), statetest.ID(3), statetest.ID(4)}},
	}).Draw(t, "scope")
}

// The times and addresses at which logins are tried. The first time is the present.
var (
	moments = []time.Time{statetest.Epoch.Add(time.Hour), statetest.Epoch.Add(2 * time.Hour), statetest.Epoch.Add(3 * time.Hour)}
	sources = []string{"10.77.0.2", "10.77.0.3", "10.77.9.9", "192.0.2.1", "192.0.2.200", "198.51.100.1", "2001:db8::1", "2001:db9::1"}
)

// login is one login that a node accepts.
type login struct {
	key, from string
	node      cluster.NodeID
	at        time.Time
}

// listLogins tries all logins against the map, which is what the nodes enforce.
func listLogins(s *state.State) map[login]bool {
	accepts := func(p candmap.Person, from string, at time.Time) bool {
		allows := func(n netip.Prefix) bool { return n.Contains(netip.MustParseAddr(from)) }
		return (len(p.From) == 0 || slices.ContainsFunc(p.From, allows)) && (p.Until.IsZero() || at.Before(p.Until))
	}
	accepted := map[login]bool{}
	for id := range s.Nodes {
		for _, p := range s.HeadMap().ListPeopleOn(id) {
			for i := range len(sources) * len(moments) * len(p.SSH) {
				from, at, key := sources[i%len(sources)], moments[i/len(sources)%len(moments)], p.SSH[i/len(sources)/len(moments)]
				if accepts(p, from, at) {
					accepted[login{key.Fingerprint(), from, id, at}] = true
				}
			}
		}
	}
	return accepted
}

// drawChange makes a change, and returns its preview.
func drawChange(t *rapid.T, l *statetest.Lab) (preview *state.State) {
	id := statetest.ID(rapid.IntRange(2, 4).Draw(t, "node"))
	switch rapid.SampledFrom([]string{"people", "people", "remove", "move"}).Draw(t, "change") {
	case "remove":
		preview = roles.PreviewNode(l.S, id, nil)
		l.Do(state.KindNodeRemove, state.NodeRemove{Node: id})
	case "move":
		moved := *l.S.Node(id)
		moved.Addresses = []netip.Addr{netip.MustParseAddr("10.77.9.9")}
		preview = roles.PreviewNode(l.S, id, &moved)
		l.Do(state.KindNodeAddress, state.NodeAddress{Node: id, Addresses: moved.Addresses})
	default:
		c := drawPeople(t, l.S)
		preview = roles.PreviewPeople(l.S, c, moments[0])
		l.Do(state.KindAdmins, c)
	}
	return preview
}

// TestCompareAgreesWithTheMaps: a key that stays has a loss exactly if the nodes refuse a login that they
// accepted, and the last login goes exactly if the master accepts none any more.
func TestCompareAgreesWithTheMaps(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := newLab(t)
		l.Do(state.KindAdmins, drawPeople(t, l.S))
		before := l.S
		preview := drawChange(t, l)
		c := roles.CompareAccess(before, l.S, moments[0])
		if planned := roles.CompareAccess(before, preview, moments[0]); fmt.Sprint(planned) != fmt.Sprint(c) {
			t.Errorf("the preview loses %+v, the change %+v", planned, c)
		}
		if same := roles.CompareAccess(l.S, l.S, moments[0]); same.Revokes() || len(same.ListGuardedKeys(true)) > 0 {
			t.Errorf("no change loses %+v", same)
		}
		was, is := listLogins(before), listLogins(l.S)
		refused, opened, opens := map[string]bool{}, false, false
		for in := range was {
			refused[in.key] = refused[in.key] || !is[in] && l.S.Node(in.node) != nil
			opened = opened || in.node == before.Master
		}
		for in := range is {
			opens = opens || in.node == l.S.Master
		}
		if c.LastLogin != (opened && !opens) {
			t.Errorf("the master was open: %t, is open: %t; %+v", opened, opens, c)
		}
		for _, loss := range c.Losses {
			hadNodes := slices.ContainsFunc(before.ListOpenNodes(before.Admin(loss.Person), moments[0]), func(id cluster.NodeID) bool { return l.S.Node(id) != nil })
			if loss.Kind&^(roles.LossKey|roles.LossOwner) != 0 && hadNodes && !refused[loss.Fingerprint] {
				t.Errorf("%+v, but no login is refused", loss)
			}
			if loss.Kind != roles.LossOwner {
				delete(refused, loss.Fingerprint)
			}
		}
		for key, isRefused := range refused {
			if isRefused {
				t.Errorf("a login with %s is refused, but the losses are %+v", key, c.Losses)
			}
		}
	})
}

// TestCompareOtherAccess covers what the maps of TestCompareAgreesWithTheMaps do not show.
func TestCompareOtherAccess(t *testing.T) {
	setOptions := func(o cluster.KeyOptions) func(*state.Admin, *state.RAPIAdmin) {
		return func(a *state.Admin, _ *state.RAPIAdmin) {
			a.Options = cluster.OptionsByKey{makeKey(1).Fingerprint(): o}
		}
	}
	for name, c := range map[string]struct {
		change func(*state.Admin, *state.RAPIAdmin)
		want   roles.LossKind
		isLast bool
	}{
		"a PIN":             {setOptions(cluster.KeyOptions{NoTouchRequired: true, VerifyRequired: true}), roles.LossOptions, false},
		"a touch":           {setOptions(cluster.KeyOptions{}), roles.LossOptions, false},
		"the same options":  {setOptions(cluster.KeyOptions{NoTouchRequired: true}), 0, false},
		"no recipient key":  {func(a *state.Admin, _ *state.RAPIAdmin) { a.Recipient = "" }, roles.LossRecipient, true},
		"a useless one":     {func(a *state.Admin, _ *state.RAPIAdmin) { a.Recipient = keytest.UselessAge }, roles.LossRecipient, true},
		"an expiry":         {func(a *state.Admin, _ *state.RAPIAdmin) { a.Until = moments[1] }, roles.LossTime | roles.LossRecipient | roles.LossCertificate, false},
		"a new certificate": {func(_ *state.Admin, c *state.RAPIAdmin) { c.Digest = cluster.DigestOf(nil) }, roles.LossCertificate, false},
		"less permission":   {func(_ *state.Admin, c *state.RAPIAdmin) { c.Permission = cluster.PermissionRead }, roles.LossPermission, false},
		"more permission":   {func(_ *state.Admin, c *state.RAPIAdmin) { c.Permission = cluster.PermissionAdmin }, 0, false},
	} {
		before := *newLab(t).S
		a, cert := state.Admin{Name: "alice", SSH: []cluster.SSHKey{makeKey(1)}, Recipient: recipientKey}, state.RAPIAdmin{Name: "alice", Permission: cluster.PermissionWrite}
		setOptions(cluster.KeyOptions{NoTouchRequired: true})(&a, nil)
		before.Admins, before.RAPI.Admins = []state.Admin{a}, []state.RAPIAdmin{cert}
		after := before
		c.change(&a, &cert)
		after.Admins, after.RAPI.Admins = []state.Admin{a}, []state.RAPIAdmin{cert}
		if got := roles.CompareAccess(&before, &after, moments[0]); got.SumTaken("alice") != c.want || got.LastRecipient != c.isLast || got.LastLogin {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
