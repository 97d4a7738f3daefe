package jobs

import (
	"encoding/json"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// selection is a filter for the entries of remaining access that concern one operation.
type selection struct {
	covers func(remaining.Entry) bool

	// awaits decides whether the operation is incomplete while the revoked access in a given entry may
	// still work. It is not applied to purely informational entries. If awaits is nil, no entry makes
	// the operation incomplete.
	awaits func(remaining.Entry) bool

	// fresh is true if new reports must be fetched from the nodes before the entries are selected.
	fresh bool
}

// makeSelection returns a filter for the remaining access that concerns the given request, or nil if
// the request revokes no access. The filter depends on the request and on the recorded revocations, so
// a repeated command shows the same entries. If a node loses its role, recordProof handles that node's
// credentials instead.
func makeSelection(s *state.State, raw json.RawMessage) *selection {
	renew, err := ops.ClusterRenewCrypto.Decode(raw)
	request := opcode.ParseRequest(raw)

	switch id := opcode.ID(raw); {
	case id == opcode.ClusterAdmin && request.IsRevocation():
		return makePeopleSelection(request.Name)
	case id == opcode.ClusterAdmin && (repeatsOptions(s, raw) || addsWithLess(s, request)):
		return makeLaterSelection(request.Name)
	case id == opcode.ClusterAdmin:
		return makeReturnSelection(s, raw)
	case id == opcode.ClusterAdminApply:
		return makeTeamSelection(request)
	case id == opcode.ClusterRenewCrypto && err == nil && !renew.AfterRemoval && !renew.AuthoritiesDue:
		return makeRenewalSelection(s, renew)
	case request.EndsReach():
		return &selection{covers: isByNodeKey, awaits: omitUses(isByNodeKey), fresh: true}
	case id == opcode.ClusterLock:
		return &selection{covers: decryptsDisk, fresh: s.Lock.On}
	case id == opcode.NodeRemove, request.SetsAddresses():
		return makeBastionSelection(s, request.Node)
	case request.EndsScopes(), id == opcode.TagsDel && request.IsRevocation():
		return makeScopeSelection(s, request.NodeRef())
	}
	return nil
}

// addReplacedKeys returns a selection that also covers and awaits the entries which show that one of
// the given SSH keys opens root's account on an online node. keys holds the fingerprints of the
// candidates' keys that the operation has replaced. part may be nil, and is returned if keys is empty.
func addReplacedKeys(part *selection, keys []string) *selection {
	if len(keys) == 0 {
		return part
	}
	if part == nil {
		part = new(selection)
	}

	opensRoot := func(e remaining.Entry) bool {
		isSeen := e.Reason == remaining.UnmanagedLine || e.Reason == remaining.SSHDAccepts
		isReplaced := slices.ContainsFunc(e.Keys, func(key string) bool { return slices.Contains(keys, key) })
		return isSeen && isReplaced && e.Severity == remaining.Open
	}
	widen := func(filter func(remaining.Entry) bool) func(remaining.Entry) bool {
		return func(e remaining.Entry) bool { return opensRoot(e) || (filter != nil && filter(e)) }
	}
	return &selection{covers: widen(part.covers), awaits: widen(part.awaits), fresh: true}
}

// makePeopleSelection selects the remaining access of all credentials of the named people. It returns
// nil if names is empty.
func makePeopleSelection(names ...string) *selection {
	if len(names) == 0 {
		return nil
	}
	holds := func(e remaining.Entry) bool {
		return e.Holder.Kind == remaining.Person && slices.Contains(names, e.Holder.Name)
	}
	return &selection{covers: holds, awaits: holds, fresh: true}
}

// makeLaterSelection is like makePeopleSelection, for an operation that is not the revocation of these people.
// It does not await the entries that only such a revocation awaits.
func makeLaterSelection(names ...string) *selection {
	part := makePeopleSelection(names...)
	if part != nil {
		part.awaits = func(e remaining.Entry) bool { return part.covers(e) && !e.Reason.IsAwaitedOnce() }
	}
	return part
}

// makeTeamSelection selects the remaining access of all people, including those who were removed earlier,
// because a team file defines the whole team. An entry that only its own revocation awaits counts if the
// request takes access from the entry's holder.
func makeTeamSelection(request opcode.Request) *selection {
	holds := func(e remaining.Entry) bool { return e.Holder.Kind == remaining.Person }
	awaits := func(e remaining.Entry) bool {
		isRevoked := slices.ContainsFunc(request.Subjects, func(p opcode.Subject) bool { return p.Revokes && p.Name == e.Holder.Name })
		return holds(e) && (isRevoked || !e.Reason.IsAwaitedOnce())
	}
	return &selection{covers: holds, awaits: awaits, fresh: true}
}

// makeBastionSelection handles a node that is removed or gets new addresses. Some people may be allowed
// to log in from that node (a bastion host), and so may lose access.
//
// The result selects the entries of remaining access for these people. A person is included only if the
// person's access has been restricted, or if no permitted source address is left.
func makeBastionSelection(s *state.State, ref string) *selection {
	var names []string
	for _, a := range listBastionUsers(s, ref) {
		if isNarrowed(s, a.Name) || !roles.HasPlace(s, a) {
			names = append(names, a.Name)
		}
	}
	return makeLaterSelection(names...)
}

// isNarrowed reports whether earlier maps accepted the named person's keys from more source addresses,
// or with less strict options.
func isNarrowed(s *state.State, name string) bool {
	return slices.ContainsFunc(s.Revocations.Narrowed, func(p state.NarrowedPerson) bool { return p.Name == name })
}

// addsWithLess reports whether r adds a person with restrictions that the same person did not have in
// earlier maps.
func addsWithLess(s *state.State, r opcode.Request) bool {
	hasLostNodes := func(k state.RevokedKey) bool { return k.Holder == makePersonHolder(r.Name) }
	return r.New && (((r.SSH != nil || len(r.From) > 0) && isNarrowed(s, r.Name)) || (r.SetsScope() && slices.ContainsFunc(s.Revocations.Partial, hasLostNodes)))
}

// repeatsOptions reports whether the given request adds a key with stricter options than the key had in
// an earlier map. It consults the recorded revocations, because the request alone does not show that a
// key loses the option no-touch-required.
func repeatsOptions(s *state.State, raw json.RawMessage) bool {
	op, err := ops.ClusterAdmin.Decode(raw)
	return err == nil && slices.ContainsFunc(s.Revocations.Narrowed, func(p state.NarrowedPerson) bool {
		return p.Name == op.Name && slices.ContainsFunc(op.AddSSH, func(k cluster.SSHKey) bool {
			_, ok := p.Options[k.Fingerprint()]
			return ok
		})
	})
}

// makeScopeSelection handles a node that was taken out of people's scopes (the sets of nodes that they
// may access). Their keys are then revoked on that node. The result selects the entries of remaining
// access for those keys, and is nil if there are no such keys.
func makeScopeSelection(s *state.State, ref string) *selection {
	covers := matchLostKeys(s, s.Find(ref))
	if covers == nil {
		return nil
	}
	return &selection{covers: covers, awaits: omitUses(covers), fresh: true}
}

// omitUses returns a filter that selects what the given filter selects, except past uses of revoked keys.
// These make only the operation incomplete that revokes their holder.
func omitUses(filter func(remaining.Entry) bool) func(remaining.Entry) bool {
	return func(e remaining.Entry) bool { return e.Reason != remaining.UsedAfterRevocation && filter(e) }
}

// makePersonHolder returns the Holder that identifies the named person in the list of remaining access.
func makePersonHolder(name string) remaining.Holder {
	return remaining.Holder{Kind: remaining.Person, Name: name}
}

// resolveNode returns the ID and name of the node that ref refers to, even if the node has been
// removed.
func resolveNode(s *state.State, ref string) (cluster.NodeID, cluster.Name) {
	if n := s.Find(ref); n != nil {
		return n.UUID, n.Name
	}
	removed, _ := findRemoved(s, ref)
	return removed.UUID, removed.Name
}

// matchNode returns a filter for the list of revoked credentials that may still work. The filter
// selects the entries that involve the named node, in one of two ways:
//
//   - The node held the credential. The candidates' shared SSH key counts as such a credential.
//     Entries with the reason remaining.Unknown are left out, since they only mean that the master
//     lacks a report from some node.
//   - The credential still gives access to the node. The cause must be that the node is removed,
//     is offline, or has not re-encrypted its disk data.
func matchNode(name cluster.Name) func(remaining.Entry) bool {
	reasons := []remaining.Reason{remaining.RemovedMachine, remaining.Offline, remaining.OldLock}
	return func(e remaining.Entry) bool {
		had := e.Holder == remaining.Holder{Kind: remaining.Node, Name: string(name)} || e.Holder == remaining.SharedSSHKey
		return (had && e.Reason != remaining.Unknown) || (e.Node == name && slices.Contains(reasons, e.Reason))
	}
}

// makeRenewalSelection selects the entries of remaining access that concern a key renewal. They are
// about the nodes' replaced keys, and about disks that a revoked key can decrypt. Such a disk holds the
// old CA key, so it makes a renewal of the cluster CA incomplete. addReplacedKeys adds the entries that
// make a renewal of SSH keys incomplete.
func makeRenewalSelection(s *state.State, op ops.RenewRequest) *selection {
	if op.Node != "" {
		_, name := resolveNode(s, op.Node)
		return &selection{covers: matchNode(name)}
	}
	covers := func(e remaining.Entry) bool {
		ofNode := (e.Holder.Kind == remaining.Node && e.Holder.Name != string(e.Node)) || e.Holder == remaining.SharedSSHKey
		isOfService := e.Reason == remaining.OnlyExpires || e.Reason == remaining.NarrowedCertificate
		return (ofNode && !isOfService) || decryptsDisk(e)
	}
	awaits := func(e remaining.Entry) bool {
		return op.ClusterCertificate && decryptsDisk(e) && !e.Reason.IsAwaitedOnce()
	}
	return &selection{covers: covers, awaits: awaits, fresh: true}
}

func decryptsDisk(e remaining.Entry) bool { return e.Credential == remaining.RecipientKey }

// isByNodeKey reports whether e is about a node's SSH key, or about a session or process that was
// started with such a key.
func isByNodeKey(e remaining.Entry) bool {
	return (e.Holder.Kind == remaining.Node || e.Holder == remaining.SharedSSHKey) && len(e.Keys) > 0
}
