package accessops

import (
	"encoding/json"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/losses"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/nodeops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// selection is the part of the list of remaining access that concerns an operation.
type selection struct {
	covers func(remaining.Entry) bool
	awaits func(remaining.Entry) bool // a pending entry makes the operation incomplete; nil: none does
	fresh  bool                       // the entries depend on reports that the nodes must give anew
}

// makeSelection returns nil for an operation that takes no access away. It looks at the request and at
// the record of revocations, so that a repeated command shows the same entries. It leaves the
// credentials of a node that loses its role to recordProof.
func makeSelection(s *state.State, raw json.RawMessage) *selection {
	renew, err := ops.ClusterRenewCrypto.Decode(raw)
	request := opcode.ParseRequest(raw)
	switch id := opcode.ID(raw); {
	case id == opcode.ClusterAdmin && (request.IsRevocation() || repeatsOptions(s, raw) || addsWithLess(s, request)):
		return makePeopleSelection(request.Name)
	case id == opcode.ClusterAdmin:
		return makeReturnSelection(s, raw)
	case id == opcode.ClusterAdminApply: // the list is about everybody, also those who left it earlier
		holds := func(e remaining.Entry) bool { return e.Holder.Kind == remaining.Person }
		return &selection{covers: holds, awaits: holds, fresh: true}
	case id == opcode.ClusterRenewCrypto && err == nil && !renew.AfterRemoval && !renew.AuthoritiesDue:
		return makeRenewalSelection(s, renew)
	case request.EndsReach():
		return &selection{covers: isByNodeKey, awaits: isByNodeKey, fresh: true}
	case id == opcode.ClusterLock:
		return &selection{covers: opensDisk, fresh: s.Lock.On}
	case id == opcode.NodeRemove, request.SetsAddresses():
		return makeBastionSelection(s, request.Node)
	case request.EndsScopes(), id == opcode.TagsDel && request.IsRevocation():
		return makeScopeSelection(s, request.NodeRef())
	}
	return nil
}

// makePeopleSelection covers all credentials of these people. It returns nil if there are none.
func makePeopleSelection(names ...string) *selection {
	if len(names) == 0 {
		return nil
	}
	holds := func(e remaining.Entry) bool {
		return e.Holder.Kind == remaining.Person && slices.Contains(names, e.Holder.Name)
	}
	return &selection{covers: holds, awaits: holds, fresh: true}
}

// makeBastionSelection covers the people who may log in from a node, and have lost places.
func makeBastionSelection(s *state.State, ref string) *selection {
	var names []string
	for _, a := range nodeops.ListBastionUsers(s, ref) {
		if isNarrowed(s, a.Name) || !losses.HasPlace(s, a) {
			names = append(names, a.Name)
		}
	}
	return makePeopleSelection(names...)
}

// isNarrowed reports whether earlier maps accepted the keys of a person from more places, or with laxer options.
func isNarrowed(s *state.State, name string) bool {
	return slices.ContainsFunc(s.Revocations.Narrowed, func(p state.NarrowedPerson) bool { return p.Name == name })
}

// addsWithLess reports whether an operation adds a person with limits that earlier maps did not have.
func addsWithLess(s *state.State, r opcode.Request) bool {
	hasLostNodes := func(k state.RevokedKey) bool { return k.Holder == MakePersonHolder(r.Name) }
	return r.New && (((r.SSH != nil || len(r.From) > 0) && isNarrowed(s, r.Name)) || (r.SetsScope() && slices.ContainsFunc(s.Revocations.Partial, hasLostNodes)))
}

// repeatsOptions reports whether an operation gives a key whose options demand more than in an
// earlier map. The request alone does not show that a key loses no-touch-required.
func repeatsOptions(s *state.State, raw json.RawMessage) bool {
	op, err := ops.ClusterAdmin.Decode(raw)
	return err == nil && slices.ContainsFunc(s.Revocations.Narrowed, func(p state.NarrowedPerson) bool {
		return p.Name == op.Name && slices.ContainsFunc(op.AddSSH, func(k cluster.SSHKey) bool {
			_, ok := p.Options[k.Fingerprint()]
			return ok
		})
	})
}

// makeScopeSelection covers the keys that a node has lost by leaving scopes. It returns nil if
// there are none.
func makeScopeSelection(s *state.State, ref string) *selection {
	covers := nodeops.MatchLostKeys(s, s.Find(ref))
	if covers == nil {
		return nil
	}
	return &selection{covers: covers, awaits: covers, fresh: true}
}

// MakePersonHolder returns the holder of a person's credentials.
func MakePersonHolder(name string) remaining.Holder {
	return remaining.Holder{Kind: remaining.Person, Name: name}
}

// resolveNode returns a present or removed node.
func resolveNode(s *state.State, ref string) (cluster.NodeID, cluster.Name) {
	if n := s.Find(ref); n != nil {
		return n.UUID, n.Name
	}
	removed, _ := nodeops.FindRemoved(s, ref)
	return removed.UUID, removed.Name
}

// matchNode returns a test for the credentials that a node had, and those that still work on it
// because it gets no maps or has not locked its disk anew. It leaves out the entries that say only
// that a report is missing.
func matchNode(name cluster.Name) func(remaining.Entry) bool {
	reasons := []remaining.Reason{remaining.RemovedMachine, remaining.Offline, remaining.OldLock}
	return func(e remaining.Entry) bool {
		had := e.Holder == remaining.Holder{Kind: remaining.Node, Name: string(name)} || e.Holder == remaining.SharedSSHKey
		return (had && e.Reason != remaining.Unknown) || (e.Node == name && slices.Contains(reasons, e.Reason))
	}
}

// makeRenewalSelection covers the replaced keys of nodes, and the disks that a revoked key opens.
// A new authority is incomplete while there is such a disk, because it holds the old one.
func makeRenewalSelection(s *state.State, op ops.RenewRequest) *selection {
	if op.Node != "" {
		_, name := resolveNode(s, op.Node)
		return &selection{covers: matchNode(name)}
	}
	covers := func(e remaining.Entry) bool {
		ofNode := (e.Holder.Kind == remaining.Node && e.Holder.Name != string(e.Node)) || e.Holder == remaining.SharedSSHKey
		return (ofNode && e.Reason != remaining.OnlyExpires) || opensDisk(e)
	}
	return &selection{covers: covers, awaits: func(e remaining.Entry) bool { return op.ClusterCertificate && opensDisk(e) }, fresh: true}
}

func opensDisk(e remaining.Entry) bool { return e.Credential == remaining.RecipientKey }

// isByNodeKey reports whether an entry is about a node's SSH key, or about what one has opened.
func isByNodeKey(e remaining.Entry) bool {
	return (e.Holder.Kind == remaining.Node || e.Holder == remaining.SharedSSHKey) && len(e.Keys) > 0
}
