package state

import (
	"cmp"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/lists"
	"rolekey/internal/report/remaining"
	"rolekey/pki"
)

// deriveKnownKeys reconstructs State.KnownKeys for a state below LevelKnownKeys. It finds the former
// candidates that lost their role after a key was created, and the offline nodes whose grants have a secret.
// Such a state has no trace of other lost grants, or of replaced keys.
func (s *State) deriveKnownKeys() knownKeys {
	var known knownKeys
	former := s.listFormerCandidates()
	offline := s.selectNodesByID(func(n *Node) bool { return n.Flags.Offline })
	if len(former)+len(offline) == 0 {
		return nil
	}

	held := map[string][]KeyHolder{}
	for _, n := range offline {
		for _, name := range s.listHeldSecrets(n, former) {
			held[name] = append(held[name], KeyHolder{LostRole: LostRole{n.UUID, n.Incarnation, n.MTime}})
		}
	}

	for _, key := range s.listKeys() {
		var holders []KeyHolder
		switch key.Kind {
		case KeyClusterCA:
			holders = selectLaterLosses(former, s.findCACreation(key.Digest))
		case KeyRAPI:
			holders = selectLaterLosses(former, s.RAPI.Since)
		case KeySecret:
			v := s.Grants.Value(ValueSecret, key.Secrets[0])
			holders = slices.Concat(held[v.Name], v.selectKnowing(former))
		}
		known.addHolders(s, key, holders, true)
	}

	known.dropReceivers(s, s.listKeys())
	return known
}

// listFormerCandidates returns each recorded loss of the candidate role, oldest first.
func (s *State) listFormerCandidates() (former []KeyHolder) {
	for _, k := range s.ListRevocations().Keys {
		if k.Credential != remaining.Certificate || k.Renewed {
			continue
		}

		lost := LostRole{k.Node, k.Incarnation, k.Time}
		if n := s.Nodes[k.Node]; n != nil {
			lost.Incarnation = cmp.Or(k.Incarnation, n.Incarnation) // old records have no incarnation
		}
		former = append(former, KeyHolder{lost, true})
	}
	return former
}

// selectLaterLosses returns those of the former candidates that lost their role at or after since. The
// times of the losses have whole seconds.
func selectLaterLosses(former []KeyHolder, since time.Time) []KeyHolder {
	return selectRecords(former, func(h KeyHolder) bool { return !since.Truncate(time.Second).After(h.Time) })
}

// selectKnowing returns those of the former candidates that know the secret v.
func (v *GrantValue) selectKnowing(former []KeyHolder) []KeyHolder {
	if v.Exposed.IsZero() {
		return nil
	}
	return selectLaterLosses(former, v.Changed)
}

// findCACreation returns when the cluster CA whose certificate has the given digest was created. It returns
// the zero time if the certificate cannot be read.
func (s *State) findCACreation(digest cluster.Digest) time.Time {
	for _, der := range s.CA.Roots() {
		if cert, err := pki.ParseCertDER(der); err == nil && cluster.DigestOf(der) == digest {
			return pki.IssuedAt(cert)
		}
	}
	return time.Time{}
}

// ListHeldSecrets returns the sorted names of the secrets whose current value node n has received
// through its own grants. A node that is set offline counts, because it may have kept its files.
//
// The result omits what the node knows from being a master candidate, now or earlier. The loss of that
// role has its own warning, and its own entries in the list of remaining access.
func (s *State) ListHeldSecrets(n *Node) []string {
	return s.listHeldSecrets(n, s.listFormerCandidates())
}

func (s *State) listHeldSecrets(n *Node, former []KeyHolder) (names []string) {
	if s.Grants == nil || n.Flags.MasterCandidate || n.hasNeverJoined() {
		return nil
	}

	flags := n.Flags
	flags.Offline = false
	facts := grants.FactsOf(n.Name, n.Addresses, flags, n.Tags)
	withheld, _ := s.Withheld(n.UUID)

	for _, g := range s.Grants.Config.Grants {
		v := s.Grants.Value(ValueSecret, g.Secret)
		if v == nil || !facts.Selects(g.To) || slices.Contains(withheld, g.Name) {
			continue
		}

		// Setting a node offline updates its MTime, and the node receives no value after that.
		isUndelivered := n.Flags.Offline && v.Changed.After(n.MTime)
		knewAsCandidate := slices.ContainsFunc(v.selectKnowing(former), func(h KeyHolder) bool { return h.Node == n.UUID })
		if !isUndelivered && !knewAsCandidate {
			names = lists.AppendNew(names, v.Name)
		}
	}

	slices.Sort(names)
	return names
}
