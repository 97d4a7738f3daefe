package state_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// grantRequest returns a random command about grants, or about what decides them.
func grantRequest(t *rapid.T, l *statetest.Lab, i int) (string, any) {
	id := statetest.ID(i)
	switch rapid.IntRange(0, 9).Draw(t, "about grants") {
	case 0, 1:
		return state.KindGrants, anyGrants(t, l)
	case 2:
		return state.KindGrantValue, anyValue(t)
	case 3, 4:
		c := state.GrantIssue{Node: id, Number: 1, Until: l.Now.Add(time.Duration(rapid.IntRange(1, 60).Draw(t, "minutes")) * time.Minute), List: l.S.GrantsOf(id).Digest()}
		if n := l.S.Node(id); n != nil {
			c.Number = n.NextIssue()
		}
		return state.KindGrantIssue, c
	case 5:
		return state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{id}}
	case 6:
		return state.KindAuthorities, anyRenewal(t, l)
	case 7:
		c := state.NodeAddress{Node: id, Job: anyJob(t, l)}
		if rapid.Bool().Draw(t, "renames") {
			c.Name = new(statetest.Name(rapid.IntRange(20, 22).Draw(t, "name")))
		}
		if rapid.Bool().Draw(t, "moves") {
			c.Addresses = []netip.Addr{statetest.Addr(i), statetest.Addr(rapid.IntRange(20, 22).Draw(t, "address"))}
		}
		return state.KindNodeAddress, c
	default:
		c := state.NodeChange{Node: id, Job: anyJob(t, l)}
		tags := rapid.SampledFrom([][]string{{"t"}, {"u"}, {"t", "u"}}).Draw(t, "tags")
		if c.AddTags = tags; rapid.Bool().Draw(t, "removes") {
			c.AddTags, c.DelTags = nil, tags
		}
		return state.KindNodeChange, c
	}
}

// anyJob links a command to one of the jobs, some of which came over the remote API.
func anyJob(t *rapid.T, l *statetest.Lab) *state.JobUpdate {
	jobs := slices.Collect(l.S.ActiveJobs())
	if len(jobs) == 0 || rapid.Bool().Draw(t, "without a job") {
		return nil
	}
	return &state.JobUpdate{ID: rapid.SampledFrom(jobs).Draw(t, "job").ID}
}

func anyGrants(t *rapid.T, l *statetest.Lab) state.GrantsChange {
	c := state.GrantsChange{Text: fmt.Sprint("text ", l.Index), Was: cluster.DigestOf([]byte(l.S.GrantsText()))}
	if l.S.Grants != nil && len(l.S.Grants.Config.Authorities) == 2 && rapid.Bool().Draw(t, "only moves") {
		c.Config = moved(l.S.Grants.Config)
		return c
	}
	c.Config.Authorities = rapid.SampledFrom([][]string{{"a", "b"}, {"b"}, {"a"}}).Draw(t, "authorities")
	selector := rapid.SampledFrom([]string{grants.ToAll, grants.ToCandidates, grants.ToRegular, "tag:t", "tag:u", "node:node3.lab.test", "node:node21.lab.test"})
	for _, name := range []string{"x", "y", "z"} {
		g := grants.Grant{Name: name, To: rapid.SliceOfNDistinct(selector, 1, 2, rapid.ID).Draw(t, "to")}
		switch rapid.IntRange(0, 5).Draw(t, "content") {
		case 0:
			continue
		case 1:
			g.Secret = "s"
		case 2:
			if l.S.FeatureLevel >= state.LevelServices {
				g.Trust = c.Config.Authorities[0]
				break
			}
			fallthrough
		default:
			g.Certificate = &grants.Certificate{
				Authority: rapid.SampledFrom(c.Config.Authorities).Draw(t, "authority"), Use: []string{grants.UseServer},
				Names: []string{grants.TemplateName, grants.TemplateAddresses}, Seconds: 3600,
			}
			if l.S.FeatureLevel >= state.LevelServices {
				g.Certificate.CommonName = grants.TemplateName
			}
		}
		c.Config.Grants = append(c.Config.Grants, g)
	}
	c.New = newRoots(l, c.Config.Authorities)
	return c
}

// moved gives all certificates to the other authority.
func moved(c grants.Config) grants.Config {
	c.Grants = slices.Clone(c.Grants)
	for i, g := range c.Grants {
		if g.Certificate != nil {
			next := *g.Certificate
			next.Authority = map[string]string{"a": "b", "b": "a"}[next.Authority]
			c.Grants[i].Certificate = &next
		}
	}
	return c
}

// newRoots returns roots that no other command has.
func newRoots(l *statetest.Lab, authorities []string) (out []state.NewRoot) {
	for _, name := range authorities {
		out = append(out, state.NewRoot{Authority: name, Cert: fmt.Appendf(nil, "root %d of %s", l.Index, name), Key: cluster.NewSecret([]byte("key"))})
	}
	return out
}

func anyValue(t *rapid.T) state.GrantValueChange {
	c := state.GrantValueChange{Kind: rapid.SampledFrom([]string{state.ValueSecret, state.ValueFile}).Draw(t, "kind"), Name: "s"}
	if rapid.Bool().Draw(t, "set") {
		c.Content = cluster.NewSecret(append(make([]byte, grants.SaltSize), rapid.String().Draw(t, "value")...))
	}
	return c
}

func anyRenewal(t *rapid.T, l *statetest.Lab) state.AuthoritiesChange {
	c := state.AuthoritiesChange{Step: rapid.SampledFrom([]string{
		state.AuthoritiesPrepare, state.AuthoritiesSwitch, state.AuthoritiesRetire, state.AuthoritiesReplace,
	}).Draw(t, "step")}
	if c.Step == state.AuthoritiesPrepare || c.Step == state.AuthoritiesReplace {
		c.New = newRoots(l, []string{"a", "b"})
	}
	return c
}

// ledger knows from the history alone what root gave to each node, and which certificates
// exist.
type ledger struct {
	sure  map[cluster.NodeID]map[string]bool // selectors, with "online"
	names map[cluster.NodeID]map[string]bool // names and addresses that certificates may have
	certs []issued
}

type issued struct {
	node        cluster.NodeID
	incarnation uint64
	grant       string
	authority   string
	root        string
	serial      grants.Serial
	until       time.Time
	lost        bool
}

func newLedger() *ledger {
	return &ledger{sure: map[cluster.NodeID]map[string]bool{}, names: map[cluster.NodeID]map[string]bool{}}
}

// features returns what selects a node, and the names that it has.
func features(n *state.Node) (to, names map[string]bool) {
	to, names = map[string]bool{}, map[string]bool{}
	if n == nil {
		return to, names
	}
	to = map[string]bool{"all": true, "online": !n.Flags.Offline, "node:" + string(n.Name): true, "role:regular": true}
	if n.Flags.MasterCandidate || n.WasCandidate {
		to["role:regular"], to["role:candidate"] = false, true
	}
	for _, tag := range n.Tags {
		to["tag:"+tag] = true
	}
	names[string(n.Name)] = true
	for _, a := range n.Addresses {
		names[a.String()] = true
	}
	return to, names
}

// follow updates the ledger after a command.
func (g *ledger) follow(before, after *state.State, body any) {
	remote := isRemote(before, body)
	for id, n := range after.Nodes {
		old := before.Nodes[id]
		to, names := features(n)
		had, hadNames := features(old)
		again := old != nil && old.Incarnation != n.Incarnation
		if g.sure[id] == nil || again && remote {
			g.sure[id], g.names[id] = map[string]bool{}, map[string]bool{}
		}
		gives := !remote && (old == nil || g.sure[id]["all"]) // else root must confirm the node itself
		if c, ok := body.(state.GrantsConfirm); ok && slices.Contains(c.Nodes, id) {
			had, hadNames, gives = nil, nil, true
		}
		if c, ok := body.(state.NodeChange); ok && c.Node == id && after.FeatureLevel >= state.LevelScopes {
			for _, tag := range c.AddTags {
				delete(had, "tag:"+tag) // root also gives a tag that others have added already
			}
		}
		for s, is := range to {
			g.sure[id][s] = is && (g.sure[id][s] || gives && !had[s])
		}
		for s := range g.sure[id] {
			if !to[s] {
				delete(g.sure[id], s)
			}
		}
		for s := range names {
			g.names[id][s] = g.names[id][s] || gives && !hadNames[s]
		}
	}
	for id := range g.sure {
		if after.Nodes[id] == nil {
			delete(g.sure, id)
			delete(g.names, id)
		}
	}
	if c, ok := body.(state.GrantIssue); ok {
		g.issue(after, c)
	}
}

func isRemote(s *state.State, body any) bool {
	var job *state.JobUpdate
	switch c := body.(type) {
	case state.NodeChange:
		job = c.Job
	case state.NodeAddress:
		job = c.Job
	case state.NodeAdmit:
		return s.JoinTokens[c.Record].Remote
	}
	return job != nil && bytes.Contains(s.Jobs[job.ID].Ops[0], []byte(`"rapi":true`))
}

func (g *ledger) issue(s *state.State, c state.GrantIssue) {
	for _, i := range s.GrantsOf(c.Node).Items {
		if i.Certificate == nil {
			continue
		}
		incarnation := s.Node(c.Node).Incarnation
		g.certs = append(g.certs, issued{
			node: c.Node, incarnation: incarnation, grant: i.Name, authority: i.Certificate.Authority,
			root:   string(s.Grants.Authority(i.Certificate.Authority).Roots[0].Cert),
			serial: grants.SerialOf(c.Node, incarnation, c.Number, i.Name), until: c.Until,
		})
	}
}

// check compares the state with the ledger.
func (g *ledger) check(t *rapid.T, s *state.State, now time.Time) {
	if s.Grants == nil {
		return
	}
	for id, n := range s.Nodes {
		var want, got []string
		for _, c := range s.Grants.Config.Grants {
			if g.sure[id]["online"] && slices.ContainsFunc(c.To, func(to string) bool { return g.sure[id][to] }) {
				want = append(want, c.Name)
			}
		}
		list := s.GrantsOf(id)
		for _, i := range list.Items {
			got = append(got, i.Name)
			if i.Certificate == nil {
				continue
			}
			dns, ips := i.Certificate.Resolve(list)
			if name := i.Certificate.ResolveNodeSubject(list).CommonName; name != "" {
				dns = append(dns, name)
			}
			for _, a := range ips {
				dns = append(dns, a.String())
			}
			for _, name := range dns {
				if !g.names[id][name] {
					t.Fatalf("a certificate of %s names %s, which root did not give it", n.Name, name)
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%s gets %q, want %q; root gave %v", n.Name, got, want, g.sure[id])
		}
		named := list.Digest()
		if s.IsUnheard(id) && (s.Recovered.Empty[id] && !n.Flags.Offline || n.KeepsRevoked) && len(list.Items) == 0 {
			named = cluster.DigestOf([]byte(state.ReturnedGrants)) // of no list: it gets nothing, and keeps its files
		}
		if entry := s.Roster().Node(id); entry.Grants != named {
			t.Fatalf("the roster names another list of %s", n.Name)
		}
	}
	for i := range g.certs {
		g.certs[i].check(t, s, now)
	}
}

// check checks that a certificate is revoked exactly if its node has lost the grant at any
// time since.
func (c *issued) check(t *rapid.T, s *state.State, now time.Time) {
	n, item := s.Node(c.node), s.GrantsOf(c.node).Item(c.grant)
	c.lost = c.lost || n == nil || n.Incarnation != c.incarnation || item == nil || item.Certificate == nil
	a := s.Grants.Authority(c.authority)
	if !now.Before(c.until) || a == nil || !slices.ContainsFunc(a.Roots, func(r state.GrantRoot) bool { return string(r.Cert) == c.root }) {
		return
	}
	revoked := slices.ContainsFunc(a.Revoked, func(r state.Revoked) bool { return r.Serial == c.serial && !r.Until.Before(c.until) })
	if revoked != c.lost {
		t.Fatalf("the certificate of %s for %s by %s: lost %t, revoked %t", c.node, c.grant, c.authority, c.lost, revoked)
	}
}

// TestG5GrantsFollowRootForEveryHistory: whatever others do over the remote API, and in
// whichever order, nodes get exactly what root gave them, and what they lose is revoked.
func TestG5GrantsFollowRootForEveryHistory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, ledger := statetest.New(t), newLedger()
		l.Add(2)
		l.Add(3)
		l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: rapid.SampledFrom([]int{state.LevelGrants, state.LevelServices}).Draw(t, "level")})
		for _, op := range []string{`{"OP_ID":"X"}`, `{"OP_ID":"X","rapi":true}`} {
			l.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(op)}, Summary: []string{"X"}})
		}
		ledger.follow(state.New(), l.S, nil)
		for range rapid.IntRange(1, 60).Draw(t, "commands") {
			before := l.S
			kind, body := request(t, l)
			if rapid.IntRange(0, 30).Draw(t, "loses its voters") == 0 {
				candidates := l.S.Candidates()
				body = nil
				l.S = mustRecover(t, l.S, revivalOf(l, candidates[rapid.IntRange(0, len(candidates)-1).Draw(t, "survivor")].UUID))
			} else if _, err := l.Try(kind, body); err != nil {
				continue
			}
			ledger.follow(before, l.S, body)
			ledger.check(t, l.S, l.Now)
		}
	})
}

// checkRecoveredGrants checks that a recovered state gives no node more than the newest roster,
// and that it accepts no certificate which was revoked by then.
func checkRecoveredGrants(t *rapid.T, was, s *state.State) {
	for id, n := range s.Nodes {
		has, gets := was.Roster().Node(id).Grants, s.Roster().Node(id).Grants
		if gets.IsZero() || gets == has {
			continue
		}
		had := was.GrantsOf(id)
		for _, i := range s.GrantsOf(id).Items {
			if had.Item(i.Name) == nil {
				t.Fatalf("%s gets grant %s by the recovery", n.Name, i.Name)
			}
		}
	}
	trusted, trusts := was.Roster().Settings(), s.Roster().Settings()
	if trusted == nil || trusts == nil || trusts.Grants == trusted.Grants || was.Grants == nil {
		return
	}
	for _, a := range was.Grants.Authorities {
		now := s.Grants.Authority(a.Name)
		if now == nil || !bytes.Equal(now.Roots[0].Cert, a.Roots[0].Cert) {
			t.Fatalf("authority %s is another one after the recovery", a.Name)
		}
		for _, r := range a.Revoked {
			if s.HeadMap().Issued.Before(r.Until) && !slices.ContainsFunc(now.Revoked, func(o state.Revoked) bool { return o.Serial == r.Serial }) {
				t.Fatalf("authority %s revokes certificate %s no longer", a.Name, r.Serial)
			}
		}
	}
}
