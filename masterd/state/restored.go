package state

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/sshkeys"
)

// recordRecovery creates d.Recovered, which lists the access that the recovery restores. Access that
// was suspended after an earlier recovery stays suspended.
func (d *draft) recordRecovery(r Revival, newest *candmap.Map) {
	if d.FeatureLevel < LevelVerbatim {
		return
	}

	d.pruneRecovered()
	next := &Recovered{Epoch: newest.Epoch + 1, Time: d.now, Unheard: map[cluster.NodeID]uint64{}, Issuers: d.listIssuers(), Nodes: d.listNodeTable()}
	if d.Recovered != nil {
		next.Returned, next.Examined = d.Recovered.Returned, d.Recovered.Examined
		next.Unconfirmed = d.Recovered.Unconfirmed
	}
	if !r.UnconfirmedSince.IsZero() && d.FeatureLevel >= levelUnconfirmed {
		next.Unconfirmed = unconfirmedRestore{next.Epoch, candmap.Stamp(r.UnconfirmedSince)}
	}

	for id, n := range d.Nodes {
		if id != r.Self {
			next.Unheard[id] = n.Incarnation
		}
	}

	open := indexReturned(next.Returned)
	next.Restored = slices.DeleteFunc(d.listRestored(next.Nodes.IndexPlaces()), func(c Returned) bool {
		_, alreadyReturned := open[c.id()]
		// If the cluster is restored on a new machine, leave out that machine's entries. Its keys are
		// new, so no map from before the recovery lists them. Their absence would be mistaken for a
		// revocation.
		onNewMachine := r.Replace != nil && c.Node == r.Self
		return alreadyReturned || onNewMachine
	})

	d.requireListing(next.Restored, newest)
	d.recordEmptyNodes(next)
	d.Recovered = next
	d.pruneRecovered()
}

// requireListing tightens the check of the candidate roles that a cluster recovery restores. Each role
// is later compared with any newer map that a node presents. Normally the role counts as valid if that
// map lists the node as a candidate, or if a hash in Returned.AccessHashes shows that the node was waiting to
// get that role back.
//
// requireListing clears AccessHashes for the nodes that were candidates until this recovery. If a map from
// before the recovery shows such a node as due for promotion, that map had taken the node's role away.
func (d *draft) requireListing(restored []Returned, newest *candmap.Map) {
	for i, c := range restored {
		listed := slices.ContainsFunc(newest.Candidates, func(e candmap.Candidate) bool { return e.UUID == c.Node })
		if c.Kind == ReturnedCandidate && listed && !d.Nodes[c.Node].Flags.Offline {
			restored[i].AccessHashes = nil
		}
	}
}

func indexReturned(list []Returned) map[returnedID]int {
	index := make(map[returnedID]int, len(list))
	for i := range list {
		index[list[i].id()] = i
	}
	return index
}

// listRestored returns an entry for each piece of access in s, which is what a recovery to s restores.
// The access of people comes first.
func (s *State) listRestored(places NodePlaces) (out []Returned) {
	for _, name := range s.AdminNames() {
		out = append(out, s.listRestoredOf(name, places)...)
	}
	out = append(out, s.listRestoredGrants()...)

	for i, u := range s.RAPI.Users {
		out = append(out, Returned{Kind: ReturnedPassword, Name: u.Name, AccessHashes: joinHashes(accessItem{User: &s.RAPI.Users[i]})})
	}
	out = append(out,
		Returned{Kind: ReturnedUnlockKey, Name: string(ReturnedUnlockKey), AccessHashes: joinHashes(accessItem{Shared: s.Lock.Shared})},
		Returned{Kind: ReturnedRecoveryKey, Name: string(ReturnedRecoveryKey)})

	settings := s.readSafeguards()
	for _, option := range slices.Sorted(maps.Keys(settings)) {
		out = append(out, Returned{Kind: ReturnedSetting, Name: option, Laxity: settings[option].laxity})
	}

	for _, n := range s.SortedNodes() {
		out = append(out, Returned{Kind: ReturnedMember, Node: n.UUID}, describeRole(n))
		if len(s.GrantsOf(n.UUID).Items) > 0 {
			out = append(out, Returned{Kind: ReturnedGrants, Node: n.UUID, Grants: s.rosterGrants(n)})
		}
	}

	for i := range out {
		out[i].Value = s.identify(&out[i])
	}
	return slices.DeleteFunc(out, func(r Returned) bool { return r.Value == "" })
}

// describeRole returns an entry for n's candidate role, for the list of access that a cluster recovery
// restores. A former candidate that may get its role back does not appear in the map, but the
// roster has a hash for it. The entry for such a node contains that hash.
func describeRole(n *Node) Returned {
	r := Returned{Kind: ReturnedCandidate, Node: n.UUID}
	if n.WasCandidate {
		r.AccessHashes = joinHashes(accessItem{Waiting: n.UUID})
	}
	return r
}

func (s *State) listRestoredOf(name string, places NodePlaces) (out []Returned) {
	if a := s.Admin(name); a != nil {
		if p, listed := s.makeEntry(a); listed {
			for _, k := range p.SSH {
				out = append(out, Returned{Kind: ReturnedSSHKey, Name: name, Value: sshkeys.Fingerprint(k)})
			}
			out = append(out, Returned{Kind: ReturnedFrom, Name: name, From: p.From}, Returned{Kind: ReturnedUntil, Name: name, Until: p.Until})
			out = append(out, s.listRestoredLimits(a, &p, places)...)
		}
	}

	listed, unlisted := s.describeAccess(name, true), s.describeAccess(name, false)
	if !s.isListed(name) {
		listed = unlisted
	}
	return append(out,
		Returned{Kind: ReturnedRecipient, Name: name, AccessHashes: joinHashes(listed.whole, listed.recipient, unlisted.recipient)},
		Returned{Kind: ReturnedCertificate, Name: name, AccessHashes: joinHashes(listed.whole, listed.cert, unlisted.cert)})
}

// identify looks up the current credential that has r's kind and holder. It returns an identifier of
// the credential in the format of r.Value, or "" if there is no such credential.
func (s *State) identify(r *Returned) string {
	switch r.Kind {
	case ReturnedPassword:
		if u := s.RAPI.User(r.Name); u != nil {
			return digestText(u.Hash.Reveal()) // the password hash is salted, so its digest does not reveal the password
		}
		return ""
	case ReturnedCertificate:
		if c := s.RAPI.AdminNamed(r.Name); c != nil {
			return c.Digest.String()
		}
		return ""
	case ReturnedPersonGrant:
		return s.identifyPersonGrant(r)
	case ReturnedUnlockKey:
		return digestText([]byte(s.Lock.Shared))
	case ReturnedRecoveryKey:
		return identifyRecovery(s.Recovery)
	case ReturnedSetting:
		return r.Name
	}

	if r.Kind.Holder() == HolderNode {
		return identifyOfNode(s.Nodes[r.Node], r.Kind)
	}
	return identifyOfPerson(s.Admin(r.Name), r)
}

func identifyOfNode(n *Node, kind ReturnedKind) string {
	if n == nil || (kind == ReturnedCandidate && !n.Flags.MasterCandidate && !n.WasCandidate) {
		return ""
	}
	if kind == ReturnedMark {
		// Identify the node by UUID and not by incarnation, because the scope mark stays when the node
		// is added again.
		return n.UUID.String()
	}
	return strconv.FormatUint(n.Incarnation, 10)
}

func identifyOfPerson(a *Admin, r *Returned) string {
	switch {
	case a == nil:
		return ""
	case r.Kind == ReturnedRecipient:
		return digestText([]byte(a.Recipient))
	case len(a.SSH) == 0:
		return ""
	case r.Kind == ReturnedFrom:
		return digestText(fmt.Append(nil, a.From, a.FromNodes))
	case r.Kind == ReturnedUntil:
		return a.Until.UTC().Format(time.RFC3339Nano)
	case r.Kind == ReturnedScope:
		return identifyScope(a.Scope)
	case r.Kind == ReturnedOptions:
		return identifyOptions(a, r.Value)
	case hasKey(a.SSH, r.Value):
		return r.Value
	}
	return ""
}

func hasKey(keys []cluster.SSHKey, fingerprint string) bool {
	return slices.ContainsFunc(keys, func(k cluster.SSHKey) bool { return sshkeys.Fingerprint(k) == fingerprint })
}

func identifyRecovery(r candmap.Recovery) string { return digestText(slices.Concat(r.Keys...)) }

func digestText(b []byte) string {
	if len(b) == 0 {
		return ""
	}
	return cluster.DigestOf(b).String()
}

// findChanged returns when the holder of r was last changed; zero if that is not recorded.
func (s *State) findChanged(r *Returned) time.Time {
	if u := s.RAPI.User(r.Name); u != nil && r.Kind == ReturnedPassword {
		return u.Changed
	}
	if r.Kind.Holder() == HolderPerson {
		return s.AdminChanged(r.Name)
	}
	if n := s.Nodes[r.Node]; n != nil {
		return n.CTime
	}
	return time.Time{}
}

func (s *State) listIssuers() map[string]cluster.Digest {
	if s.Grants == nil || len(s.Grants.Authorities) == 0 {
		return nil
	}
	issuers := map[string]cluster.Digest{}
	for _, a := range s.Grants.Authorities {
		issuers[a.Name] = cluster.DigestOf(a.Roots[0].Cert)
	}
	return issuers
}

// digestGrantsAsRecovered returns a digest of the node's current grants that can be compared with
// digests from the time of the last cluster recovery. A digest of grants depends on the CAs' root
// certificates, which may have been replaced since. So the result is computed with the root
// certificates of that time.
func (s *State) digestGrantsAsRecovered(id cluster.NodeID) cluster.Digest {
	now := s.GrantsOf(id)
	then := grants.List{Node: now.Node, Incarnation: now.Incarnation, Name: now.Name, Addresses: now.Addresses}
	for _, item := range now.Items {
		if item.Certificate != nil && s.HasRecoveryRecord() {
			old := *item
			old.Issuer = s.Recovered.Issuers[item.Certificate.Authority]
			item = old.Sealed()
		}
		then.Items = append(then.Items, item)
	}
	return then.Digest()
}
