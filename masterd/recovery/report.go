package recovery

import (
	"cmp"
	"maps"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// makeReport builds the report of a restore. The report compares the given restored state with the
// backup, and summarizes what the nodes reported about their current maps.
func (a *archive) makeReport(next *state.State) *rpc.RestoreReport {
	r := &rpc.RestoreReport{
		Backup:       a.Header.Created,
		Confirmed:    a.selectNames(answer.confirms),
		Newer:        a.selectNames(answer.isNewer),
		People:       comparePeople(a.State, next),
		Nodes:        compareNodes(a.State, next),
		ReplacedKeys: a.listReplacedKeys(),
		NotFollowing: map[cluster.Name]string{},
		Warnings:     []string{},
		Refusals:     []rpc.RestoreRefusal{},
	}

	if a.unusedMaps != nil {
		r.Warnings = append(r.Warnings, "The given maps after "+a.newest.At().String()+" are not used, so their removals are undone: "+a.unusedMaps.Error())
	}
	r.Reminds = next.Recovered != nil && next.Recovered.Unconfirmed.Epoch == next.Head().Version.Epoch

	for _, n := range a.answers {
		if why := a.findObstacle(n, next); why != "" {
			r.NotFollowing[n.node.Name] = why
		}
	}
	return r
}

// findObstacle explains why a node cannot accept the map of a cluster that is restored from a backup. n
// is the node's reply to the query for its current map. The result is "" if the node can accept the
// restored map, or did not reply. It is also "" for the node that this machine replaces, because that
// node is not meant to accept the map.
func (a *archive) findObstacle(n answer, next *state.State) string {
	readd := "add it again with gnt-node add --readd " + string(n.node.Name) + ", which revokes its present keys"
	switch {
	case n.err != nil, n.node.UUID == next.Master:
		return ""
	case !n.pinned:
		return "its key is in no given map; restore with its --maps, or " + readd
	case n.Version.Epoch > a.newest.Epoch:
		return "it follows a later recovery; restore with its --maps, or " + readd
	case n.Version.IsZero():
		return "it holds no map; run noded trust HASH on it with the hash that gnt-cluster map shows, or " + readd
	case a.newest.Recovery.Threshold == 0:
		return "the cluster has no recovery key; run noded trust HASH on the node with the hash that gnt-cluster map shows, or " + readd
	}
	return ""
}

// listAnswers returns what each node reported about its current map, sorted by node name.
func (a *archive) listAnswers() (list []rpc.RecoverNode) {
	for _, n := range a.answers {
		c := a.newest.Candidate(n.node.UUID)
		list = append(list, rpc.RecoverNode{
			Name:    n.node.Name,
			UUID:    n.node.UUID,
			Role:    n.node.Flags.Role(a.newest.Master == n.node.UUID).String(),
			Voter:   c != nil && c.Voter,
			Version: n.Version,
			Hash:    n.Hash,
			Problem: n.describeProblem(a.newest),
		})
	}

	slices.SortFunc(list, func(x, y rpc.RecoverNode) int { return cmp.Compare(x.Name, y.Name) })
	return list
}

// listReplacedKeys returns the digests of the recovery keys that appear in earlier maps but not in the
// newest map.
func (a *archive) listReplacedKeys() (replaced []cluster.Digest) {
	seen := map[cluster.Digest]bool{}
	for _, k := range a.newest.Recovery.Keys {
		seen[cluster.DigestOf(k)] = true
	}

	for _, env := range a.maps {
		m, err := candmap.DecodeMap(env.Payload)
		if err != nil {
			continue // state.Recover reports the invalid map
		}
		for _, k := range m.Recovery.Keys {
			if d := cluster.DigestOf(k); !seen[d] {
				seen[d] = true
				replaced = append(replaced, d)
			}
		}
	}
	return replaced
}

// comparePeople returns everyone who has access in either state, sorted by name, and describes how each
// person's access differs between the two states.
func comparePeople(old, next *state.State) []rpc.RestorePerson {
	had, has := old.Access(), next.Access()
	all := maps.Clone(had)
	lost := had.Without(has)
	maps.Copy(all, has)

	list := []rpc.RestorePerson{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		was, is := cmp.Or(old.Admin(name), &state.Admin{}), cmp.Or(next.Admin(name), &state.Admin{})
		p := rpc.RestorePerson{
			Name:        name,
			Access:      append([]string{}, has[name]...),
			Lost:        lost[name],
			NewKeys:     subtractKeys(is.SSH, was.SSH),
			RemovedKeys: subtractKeys(was.SSH, is.SSH),
		}

		sameLimits := is.Scope.Equal(was.Scope) && is.Until.Equal(was.Until)
		switch {
		case had[name] == nil:
			p.Change = rpc.RestoreNew
		case has[name] == nil:
			p.Change = rpc.RestoreRemoved
		case len(p.Lost)+len(p.NewKeys)+len(p.RemovedKeys) > 0 || !sameLimits:
			p.Change = rpc.RestoreChanged
			p.OtherLimits = !sameLimits
		}
		list = append(list, p)
	}
	return list
}

// subtractKeys returns the fingerprints of the SSH keys that are in the first list but not in the
// second.
func subtractKeys(keys, others []cluster.SSHKey) (prints []string) {
	for _, k := range keys {
		if !slices.ContainsFunc(others, k.Equal) {
			prints = append(prints, sshkeys.Fingerprint(k))
		}
	}
	return prints
}

// compareNodes returns the nodes of both states, sorted by name, and marks those that were added,
// removed or re-added.
func compareNodes(old, next *state.State) (list []rpc.RestoreNode) {
	for _, n := range old.Nodes {
		if next.Node(n.UUID) == nil {
			list = append(list, rpc.RestoreNode{Name: n.Name, Change: rpc.RestoreRemoved})
		}
	}

	for _, n := range next.Nodes {
		entry := rpc.RestoreNode{Name: n.Name, Role: n.Flags.Role(next.Master == n.UUID).String()}
		if was := old.Node(n.UUID); was == nil {
			entry.Change = rpc.RestoreNew
		} else if was.Incarnation != n.Incarnation {
			entry.Change = rpc.RestoreChanged
		}
		list = append(list, entry)
	}

	slices.SortStableFunc(list, func(x, y rpc.RestoreNode) int { return cmp.Compare(x.Name, y.Name) })
	return list
}
