package state

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"rolekey/cluster"
)

// One rule fills State.KnownKeys: a machine that stops receiving a key is recorded as a holder of that key.
// The cause may be a lost role, a lost grant, a new incarnation, or the replacement of the key. A holder is
// deleted when the same incarnation receives the key again.

// Limits on State.KnownKeys. No command is refused because of them.
const (
	maxReplacedKeys = 512     // records of keys that are not in use
	maxKeyHolders   = 1 << 14 // holders in all records together
)

// followKnownKeys updates d.KnownKeys after a command or a recovery. before is the state before that change.
func (d *draft) followKnownKeys(before *State) {
	if d.FeatureLevel < LevelKnownKeys || (!d.mapMayChange && bytes.Equal(d.RAPI.Cert, before.RAPI.Cert)) {
		return
	}

	known := knownKeys(slices.Clone(before.KnownKeys))
	if before.FeatureLevel < LevelKnownKeys {
		known = before.deriveKnownKeys()
	}

	keys := d.listKeys()
	nodes := before.selectNodesByID(func(n *Node) bool { return n.listed() || !n.hasNeverJoined() })
	changed := selectRecords(nodes, func(n *Node) bool { return d.Nodes[n.UUID] != n || d.lists[n.UUID] != before.lists[n.UUID] })
	missed := d.listMissedCandidates(before)
	for _, key := range before.listKeys() {
		if slices.ContainsFunc(keys, key.isSameVersion) {
			known.addHolders(before, key, slices.Concat(missed, d.listLosses(before, &key, changed, true)), true)
		} else {
			known.addHolders(before, key, d.listLosses(before, &key, nodes, false), false)
		}
		known.addHolders(before, key, before.listExposures(&key), true)
	}

	known.followSecrets(before.Grants, d.Grants)
	known.dropReceivers(d.State, keys)
	d.restoreExposures(known)
	known.limit(keys, d.now)
	d.KnownKeys = notEmpty(known)
}

// isSameVersion reports whether k and other, which come from listKeys, are the same key under the same name.
func (k *KnownKey) isSameVersion(other KnownKey) bool {
	return k.Kind == other.Kind && k.Digest == other.Digest && slices.Equal(k.Secrets, other.Secrets)
}

// listLosses returns those of the nodes that received key in the state before, and have stopped receiving it.
// isInUse says whether d still has the key. A demoted candidate counts even if a grant still gives it the
// key, so that its record says how it came to know the key.
func (d *draft) listLosses(before *State, key *KnownKey, nodes []*Node, isInUse bool) (lost []KeyHolder) {
	for _, old := range nodes {
		keepsKey := isInUse && d.receivesKey(old.UUID, old.Incarnation, key) && (!old.listed() || d.Nodes[old.UUID].listed())
		if !keepsKey && before.receivesKey(old.UUID, old.Incarnation, key) {
			lost = append(lost, KeyHolder{LostRole{old.UUID, old.Incarnation, d.now}, old.listed()})
		}
	}
	return lost
}

// listMissedCandidates returns the candidates of the maps that a recovery has added to the outdated state
// before. They may have received any key of that state. The result is nil after an ordinary command.
func (d *draft) listMissedCandidates(before *State) (missed []KeyHolder) {
	if d.Head().Version.Epoch == before.Head().Version.Epoch {
		return nil
	}

	for _, m := range d.listNewMaps(before) {
		for _, c := range m.Candidates {
			missed = append(missed, KeyHolder{LostRole{c.UUID, c.Incarnation, d.now}, true})
		}
	}
	return selectRecords(missed, func(h KeyHolder) bool { return !d.hasRoleAgain(h.LostRole) })
}

// listExposures returns the former candidates that know key according to GrantValue.Exposed and KnownTo.
// restoreExposures is its inverse.
func (s *State) listExposures(key *KnownKey) (holders []KeyHolder) {
	if key.Kind != KeySecret {
		return nil
	}

	v := s.Grants.Value(ValueSecret, key.Secrets[0])
	for _, l := range v.KnownTo {
		holders = append(holders, KeyHolder{l, true})
	}
	if len(holders) == 0 && !v.Exposed.IsZero() {
		holders = append(holders, KeyHolder{LostRole{Time: v.Exposed}, true})
	}
	return holders
}

// restoreExposures marks each secret as exposed whose new value is known to a former candidate.
func (d *draft) restoreExposures(known knownKeys) {
	for _, k := range known {
		var lost []LostRole
		for _, h := range k.Holders {
			if h.AsCandidate {
				lost = append(lost, h.LostRole)
			}
		}
		slices.SortStableFunc(lost, func(a, b LostRole) int { return a.Time.Compare(b.Time) })

		for _, name := range k.Secrets {
			if len(lost) == 0 || !d.Grants.Value(ValueSecret, name).Exposed.IsZero() {
				continue
			}

			d.ownGrants()
			v := d.Grants.Value(ValueSecret, name)
			v.Exposed = lost[len(lost)-1].Time
			if len(lost) <= maxKnownTo {
				v.KnownTo = lost
			}
		}
	}
}

// knownKeys is a list of records that may be modified, oldest first.
type knownKeys []KnownKey

// addHolders records that the given machines know key, which comes from s.listKeys. isInUse is false if the
// key is being replaced. A machine has one record for the role and one for its grants, so that dismissing one
// loss does not hide the other. A new record replaces the earlier one.
func (l *knownKeys) addHolders(s *State, key KnownKey, holders []KeyHolder, isInUse bool) {
	if len(holders) == 0 {
		return
	}

	at := slices.IndexFunc(*l, func(k KnownKey) bool { return k.isAbout(key) })
	if at < 0 {
		if key.Kind == KeySecret {
			key.Secrets = s.Grants.listEqualSecrets(key.Secrets[0])
		}
		at, *l = len(*l), append(*l, key)
	}

	type machine struct {
		node        cluster.NodeID
		incarnation uint64
		asCandidate bool
	}
	k := &(*l)[at]
	var merged []KeyHolder
	places := map[machine]int{}
	for _, h := range slices.Concat(k.Holders, holders) {
		id := machine{h.Node, h.Incarnation, h.AsCandidate}
		if i, ok := places[id]; !ok {
			places[id] = len(merged)
			merged = append(merged, h)
		} else {
			merged[i] = h
		}
	}

	k.Holders = merged
	k.WasExposed = k.WasExposed || isInUse
}

// followSecrets updates KnownKey.Secrets for the secrets that were set or removed.
func (l knownKeys) followSecrets(before, after *Grants) {
	isUnchanged := func(name string) bool {
		old, v := before.Value(ValueSecret, name), after.Value(ValueSecret, name)
		return old != nil && v != nil && old.Digest == v.Digest
	}
	for i := range l {
		l[i].Secrets = selectRecords(l[i].Secrets, isUnchanged)
	}

	for _, v := range after.listSecrets() {
		if isUnchanged(v.Name) {
			continue
		}
		if i := slices.IndexFunc(l, func(k KnownKey) bool { return k.hasValue(&v) }); i >= 0 {
			l[i].Secrets = append(slices.Clone(l[i].Secrets), v.Name)
			slices.Sort(l[i].Secrets)
		}
	}
}

// dropReceivers deletes the holders that receive their key again, and the records that are not needed. keys
// is the result of s.listKeys. A former candidate is deleted only when it is a candidate again.
func (l *knownKeys) dropReceivers(s *State, keys []KnownKey) {
	for i, k := range *l {
		if k.isAmong(keys) {
			(*l)[i].Holders = selectRecords(k.Holders, func(h KeyHolder) bool {
				return !s.receivesKey(h.Node, h.Incarnation, &k) || (h.AsCandidate && !s.Nodes[h.Node].listed())
			})
		}
	}

	*l = slices.DeleteFunc(*l, func(k KnownKey) bool {
		isGoneForGood := k.Kind == KeyClusterCA && !k.isAmong(keys) // nobody can install a CA of their choice
		return isGoneForGood || (len(k.Holders) == 0 && k.Omitted.IsZero())
	})
}

// limit enforces maxReplacedKeys and maxKeyHolders. It first drops the oldest records of keys that are not
// among keys, beginning with those that were never exposed. If that is not enough, the records with the most
// holders stop naming them.
func (l *knownKeys) limit(keys []KnownKey, now time.Time) {
	replaced, holders := 0, 0
	for _, k := range *l {
		holders += len(k.Holders)
		if !k.isAmong(keys) {
			replaced++
		}
	}

	for _, wasExposed := range []bool{false, true} {
		var kept knownKeys
		for _, k := range *l {
			if isFull := replaced > maxReplacedKeys || holders > maxKeyHolders; isFull && k.WasExposed == wasExposed && !k.isAmong(keys) {
				replaced--
				holders -= len(k.Holders)
			} else {
				kept = append(kept, k)
			}
		}
		*l = kept
	}

	for holders > maxKeyHolders {
		most := len(slices.MaxFunc(*l, func(a, b KnownKey) int { return cmp.Compare(len(a.Holders), len(b.Holders)) }).Holders)
		k := &(*l)[slices.IndexFunc(*l, func(k KnownKey) bool { return len(k.Holders) == most })]
		holders -= most
		k.Holders, k.Omitted = nil, now
	}
}
