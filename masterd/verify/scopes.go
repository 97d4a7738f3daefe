package verify

import (
	"fmt"
	"maps"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// scopeSet is the set of nodes in an administrator's scope.
type scopeSet map[cluster.NodeID]bool

// listScopes returns the nodes of each scope of a map, in the map's order.
func listScopes(m *candmap.Map) []scopeSet {
	scopes := make([]scopeSet, len(m.Scopes))
	for i, bits := range m.Scopes {
		scopes[i] = scopeSet{}
		for j, id := range m.ScopeNodes {
			if bits.Has(j) {
				scopes[i][id] = true
			}
		}
	}
	return scopes
}

// describeKeyOwner identifies the owner of key k, which a node wrongly authorizes. The owner is either
// a former administrator, or an administrator who may access only other nodes. The first two results
// are fragments for the message. The third holds the owner's name, if known.
func describeKeyOwner(m *candmap.Map, k cluster.SSHKey) (owner, note string, people []string) {
	for _, p := range m.ScopedPeople {
		if slices.ContainsFunc(p.SSH, k.Equal) {
			return "administrator '" + p.Name + "'", ", which is outside the person's scope", []string{p.Name}
		}
	}
	return "a former administrator", "", nil
}

// reportLinesOutsideScope reports unmanaged lines that give an administrator's key access to nodes
// outside that person's scope. It skips lines that the list of remaining access already covers.
func (c *check) reportLinesOutsideScope(lines []strayLine) {
	lines = slices.DeleteFunc(lines, func(l strayLine) bool { return l.line.Refuses || c.isLineListed(l) })
	if len(lines) > 0 {
		c.reportLines("ERROR", "an SSH key opens nodes outside the person's scope", lines)
	}
}

func (c *check) isLineListed(l strayLine) bool {
	return slices.ContainsFunc(c.remaining, func(e remaining.Entry) bool {
		return string(e.Node) == l.node && e.Reason == remaining.UnmanagedLine && slices.Contains(e.Keys, sshkeys.Fingerprint(l.key))
	})
}

// keyPlace identifies a file on a node that contains a private or a public SSH key.
type keyPlace struct {
	node *state.Node
	file string
}

// sharedKeys records where the private and public parts of SSH keys that Rolekey does not manage were
// found. Both maps are indexed by fingerprint.
type sharedKeys struct {
	private map[string][]keyPlace // private key files in root's directory
	public  map[string][]keyPlace // key lines that give access to the root account
}

func (s *sharedKeys) addReply(n *state.Node, reply rpc.RootKeysReply) {
	for _, k := range reply.Private[:min(len(reply.Private), rpc.MaxPrivateKeys)] {
		print := sshkeys.Fingerprint(k.Key)
		s.private[print] = append(s.private[print], keyPlace{n, k.Path})
	}
	for _, k := range reply.Keys {
		if print := sshkeys.Fingerprint(k.Key); !k.Refuses {
			s.public[print] = append(s.public[print], keyPlace{n, k.File})
		}
	}
}

// reportSharedKeys warns about each unmanaged SSH key that defeats a scope: its private key is on a
// node inside the scope, and a node outside the scope accepts it for root.
func (c *check) reportSharedKeys(k *strayKeys) {
	for _, print := range slices.Sorted(maps.Keys(k.shared.private)) {
		from, to := findWaysOut(k.scopes, k.shared.private[print], k.shared.public[print])
		if len(from) == 0 {
			continue
		}
		text := fmt.Sprintf("an SSH key that Rolekey does not manage defeats scopes. The private half of %s is in %s, and %s accepts it for root",
			print, describePlaces(from), describePlaces(to))

		var nodes []*state.Node
		for _, p := range slices.Concat(k.shared.private[print], k.shared.public[print]) {
			if from[p] || to[p] {
				nodes = append(nodes, p.node)
			}
		}
		c.addFinding("WARNING", wire.CodeClusterConfig, "cluster", "", text).setCheck(state.CheckRootKeys).setNodes(nodes).
			setRemedy(RepairNone, "delete the private key on the nodes in scopes, and remove its lines on the others")
	}
}

// findWaysOut checks whether one SSH key pair lets a person escape from their scope, the set of nodes
// that they may access. The first result holds the private key files on nodes inside a scope. The
// second holds the files that authorize the key on nodes outside that same scope.
func findWaysOut(scopes []scopeSet, private, public []keyPlace) (from, to map[keyPlace]bool) {
	from, to = map[keyPlace]bool{}, map[keyPlace]bool{}
	for _, scope := range scopes {
		isInside := func(p keyPlace) bool { return scope[p.node.UUID] }
		outside := slices.DeleteFunc(slices.Clone(public), isInside)
		if len(outside) == 0 || !slices.ContainsFunc(private, isInside) {
			continue
		}

		for _, p := range outside {
			to[p] = true
		}
		for _, p := range private {
			if isInside(p) {
				from[p] = true
			}
		}
	}
	return from, to
}

// maxPathLength is the length to which a path reported by a node is shortened, so that it cannot crowd other
// nodes out of a finding's text.
const maxPathLength = 60

func describePlaces(places map[keyPlace]bool) string {
	var texts []string
	for p := range places {
		texts = append(texts, string(p.node.Name)+":"+safetext.Shorten(p.file, maxPathLength))
	}
	slices.Sort(texts)
	return joinNames(texts)
}
