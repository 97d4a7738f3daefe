package verify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// KeyFinder lists the SSH keys that give access to a node's root account but were not installed by
// Rolekey.
type KeyFinder interface {
	RootKeys(ctx context.Context, node cluster.NodeID) (rpc.RootKeysReply, error)
}

// strayKeys holds the state of a search for administrators' keys in authorized_keys lines that Rolekey
// did not write. The nodes are queried in the background during the other checks.
type strayKeys struct {
	people map[string]personKey // the keys to search for, indexed by public key blob
	scopes []scopeSet
	all    task.Fanout

	mu              sync.Mutex
	lines           []strayLine
	shared          sharedKeys
	incompleteNodes []string // names of the nodes that could not list all of their keys
	crowdedNodes    []string // names of the nodes whose truncated lists may hide a key that defeats a scope
	searched        map[cluster.NodeID]extent
}

// isWanted reports whether the search covers the administrator's key with the given fingerprint. If the
// fingerprint is empty, it reports whether the nodes are searched at all.
func (k *strayKeys) isWanted(fingerprint string) bool {
	for _, p := range k.people {
		if fingerprint == "" || p.key.Fingerprint() == fingerprint {
			return true
		}
	}
	return false
}

// personKey is an administrator's SSH key, together with the owner's name and scope.
type personKey struct {
	name  string
	key   cluster.SSHKey
	scope scopeSet // nodes that the person may access; nil means all nodes
}

type strayLine struct {
	personKey
	node, place string
	line        rpc.RootKey
	outside     bool // the line is on a node outside the person's scope
}

// findKeys starts a background search of all responsive nodes for administrators' keys in lines that
// Rolekey did not write. No node is queried if there are no keys to search for.
func (c *check) findKeys(ctx context.Context) *strayKeys {
	k := &strayKeys{shared: sharedKeys{map[string][]keyPlace{}, map[string][]keyPlace{}}, searched: map[cluster.NodeID]extent{}}

	nodes := c.listAnswering()
	s := c.s
	now := c.clock()
	k.all.Go(func() {
		k.scopes = listScopes(s.HeadMap())
		k.people = listPeopleKeys(s.HeadMap(), k.scopes, now)
		if len(k.people) == 0 {
			return
		}

		task.ForEach(nodes, task.Unlimited, func(_ int, n *state.Node) {
			ctx, cancel := context.WithTimeout(ctx, askTimeout)
			defer cancel()
			reply, err := c.ask.RootKeys(ctx, n.UUID)
			k.addReply(n, reply, err)
		})
	})
	return k
}

// listPeopleKeys returns the administrators' unexpired SSH keys in m, indexed by public key blob.
// Expired and revoked keys are covered by the list of remaining access instead.
func listPeopleKeys(m *candmap.Map, scopes []scopeSet, now time.Time) map[string]personKey {
	found := map[string]personKey{}
	add := func(p candmap.Person, scope scopeSet) {
		for _, k := range p.SSH {
			if p.Until.IsZero() || now.Before(p.Until) {
				found[string(k.Blob)] = personKey{p.Name, k, scope}
			}
		}
	}

	for _, p := range m.People {
		add(p, nil)
	}
	for _, p := range m.ScopedPeople {
		add(p.Person, scopes[p.Scope])
	}
	return found
}

func (k *strayKeys) addReply(n *state.Node, reply rpc.RootKeysReply, err error) {
	node := string(n.Name)
	k.mu.Lock()
	defer k.mu.Unlock()

	// A truncated reply without problems has all lines with the keys of people. But with scopes, any other
	// key can matter, too; see reportSharedKeys.
	hasPeople := err == nil && len(reply.Problems) == 0
	mayOmitSharedKey := len(k.scopes) > 0 && (reply.Truncated || reply.PrivateTruncated)
	k.searched[n.UUID] = rateExtent(err == nil, hasPeople && !mayOmitSharedKey)
	if !hasPeople {
		k.incompleteNodes = append(k.incompleteNodes, node)
	} else if mayOmitSharedKey {
		k.crowdedNodes = append(k.crowdedNodes, node)
	}

	for _, r := range reply.Keys {
		if p, ok := k.people[string(r.Key.Blob)]; ok {
			k.lines = append(k.lines, strayLine{p, node, fmt.Sprintf("line %d of %s", r.Line, r.File), r, p.scope != nil && !p.scope[n.UUID]})
		}
	}

	if len(k.scopes) > 0 {
		k.shared.addReply(n, reply)
	}
}

// awaitLines waits for the background search to finish, and returns the key lines that it found, sorted
// by node and location.
func (k *strayKeys) awaitLines() []strayLine {
	k.all.Wait()
	slices.Sort(k.incompleteNodes)
	slices.Sort(k.crowdedNodes)
	slices.SortFunc(k.lines, func(a, b strayLine) int { return strings.Compare(a.node+a.place, b.node+b.place) })
	return k.lines
}

// reportStrayLines reports the unmanaged authorized_keys lines that contain administrators' keys. Lines
// with the same key and the same kind of problem are combined into one finding.
func (c *check) reportStrayLines(lines []strayLine) {
	keys := map[string][]strayLine{} // indexed by the owner's name and the key's fingerprint
	for _, l := range lines {
		id := l.name + " " + sshkeys.Fingerprint(l.key)
		keys[id] = append(keys[id], l)
	}
	for _, id := range slices.Sorted(maps.Keys(keys)) {
		c.reportLinesOutsideScope(slices.DeleteFunc(slices.Clone(keys[id]), func(l strayLine) bool { return !l.outside }))
		c.reportHiddenShell(slices.DeleteFunc(slices.Clone(keys[id]), func(l strayLine) bool { return l.outside || !l.line.HidesShell() }))
		c.reportMissingPIN(slices.DeleteFunc(slices.Clone(keys[id]), func(l strayLine) bool { return l.outside || !c.bypassesPIN(l) }))
		c.reportStrayKey(slices.DeleteFunc(keys[id], func(l strayLine) bool { return l.outside || l.line.Refuses }))
	}
}

// reportLines adds one finding that lists the locations of the given authorized_keys lines. There must
// be at least one line, and all lines must contain the same administrator's key.
func (c *check) reportLines(severity, text string, lines []strayLine) *Finding {
	const foreign = "in lines that Rolekey did not write: "
	var places []string
	byNode := map[string][]string{}
	for _, l := range lines {
		places = append(places, l.place+" on "+l.node)
		byNode[l.node] = append(byNode[l.node], l.place+" on "+l.node)
	}

	f := c.reportPerson(severity, lines[0].name, text+". "+sshkeys.Fingerprint(lines[0].key)+" is "+foreign+joinNames(places)).
		setCause(text, foreign+safetext.JoinNames(places, finding.MaxNamed))
	f.setRemedies(RepairNone, giveAdvice("remove these lines on the nodes"), runInCluster("gnt-cluster admin found").WithCondition("to list all of them"))

	f.setCheck(state.CheckRootKeys).places = nil
	for _, name := range slices.Sorted(maps.Keys(byNode)) {
		f.places = append(f.places, place{
			node:   c.s.NodeByName(cluster.Name(name)),
			key:    lines[0].key.Fingerprint(),
			detail: foreign + safetext.JoinNames(byNode[name], finding.MaxNamed),
		})
	}
	return f
}

// reportHiddenShell reports unmanaged lines that keep an administrator from getting a shell, because
// they force a command and sshd matches them before Rolekey's own line.
func (c *check) reportHiddenShell(lines []strayLine) {
	if len(lines) > 0 {
		c.reportLines("ERROR", "an SSH key opens no shell, because sshd first finds a line that forces a command", lines).
			setRemedy(RepairNone, "remove these lines on the nodes, or move them below the line END ROLEKEY")
	}
}

// bypassesPIN reports whether the unmanaged line l accepts a security key without the verify-required
// option, although the cluster sets that option for the key.
func (c *check) bypassesPIN(l strayLine) bool {
	p := c.s.Admin(l.name)
	return p != nil && p.Options.Find(l.key).VerifyRequired && !l.line.Refuses && !slices.Contains(l.line.Options, "verify-required")
}

// reportMissingPIN reports the lines by which sshd may accept a security key without its PIN.
func (c *check) reportMissingPIN(lines []strayLine) {
	if len(lines) > 0 {
		c.reportLines("ERROR", "a security key may log in without its PIN, because lines lack verify-required", lines)
	}
}

// reportStrayKey warns that unmanaged lines also authorize an administrator's key, so that the key
// would keep working after the person is removed.
func (c *check) reportStrayKey(lines []strayLine) {
	if len(lines) == 0 {
		return
	}
	name := lines[0].name
	text := "an SSH key would outlast a removal of the person"
	if p := c.s.Admin(name); p != nil && p.IsLimited() {
		text += ", and is not limited by --from and --until"
	}
	c.reportLines("WARNING", text, lines)
}

// reportUnknownLines adds a notice about the nodes that could not list all keys of their root account.
func (c *check) reportUnknownLines(k *strayKeys) {
	if len(k.incompleteNodes) > 0 {
		c.reportNotice("it is not known whether other lines for root's account contain keys of people, on: " + joinNames(k.incompleteNodes))
	}
	if len(k.crowdedNodes) > 0 {
		c.reportNotice("it is not known whether an SSH key that Rolekey does not manage defeats scopes, because root has too many keys on: " +
			joinNames(k.crowdedNodes))
	}
}
