package state

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/lists"
)

// LevelNarrowed is the feature level from which the state records NarrowedCertificates.
const LevelNarrowed = 14

// Limits on Grants.Narrowed. Earlier items make room for new ones, so that no change is refused.
const (
	maxNarrowed = 16 * MaxNodes // records
	maxTaken    = 128           // rights in one record; more than a single certificate has
)

// NarrowedCertificates describes the valid certificates of one node and grant that assert more than the
// grant allows: a name, an organization or a use was taken. They are not revoked at once, because the
// node's service may still be using one of them.
type NarrowedCertificates struct {
	Node  cluster.NodeID `json:"node"`
	Grant string         `json:"grant"`
	Taken []grants.Right `json:"taken"`
	Issue uint64         `json:"issue"` // number of the last batch whose certificate may have a taken right
	Until time.Time      `json:"until"` // when the last of the certificates expires

	// Keep is the same expiry as a value of RunningTime.Total.
	Keep time.Duration `json:"keep,omitempty"`

	// Roots lists the root certificates that may have issued the certificates.
	Roots []IssuingRoot `json:"roots"`

	// IsRoutine is set if the only cause is a new name or address of the node.
	IsRoutine bool `json:"routine,omitempty"`
}

func compareNarrowed(x, y NarrowedCertificates) int {
	return cmp.Or(CompareID(x.Node, y.Node), strings.Compare(x.Grant, y.Grant))
}

// ListNarrowed returns the records of narrowed certificates, sorted by node and grant. g may be nil. Do
// not modify the list.
func (g *Grants) ListNarrowed() []NarrowedCertificates {
	if g == nil {
		return nil
	}
	return g.Narrowed
}

// FindNarrowed returns the record of the narrowed certificates of a node and a grant, or nil.
func (g *Grants) FindNarrowed(node cluster.NodeID, grant string) *NarrowedCertificates {
	i, ok := slices.BinarySearchFunc(g.ListNarrowed(), NarrowedCertificates{Node: node, Grant: grant}, compareNarrowed)
	if !ok {
		return nil
	}
	return &g.Narrowed[i]
}

// ListNarrowedSince returns the certificates from which rights were taken between the given earlier
// state and s, sorted by node and grant. It works at every feature level.
func (s *State) ListNarrowedSince(before *State, now time.Time) (list []NarrowedCertificates) {
	for id, had := range before.lists {
		has := s.lists[id]
		node := before.Nodes[id]
		hasIssued := node.Issued != nil && node.Issued.Incarnation == node.Incarnation
		if has == nil || has == had || !hasIssued || has.list.Incarnation != node.Incarnation {
			continue
		}

		live := dropRecords(node.Issued.Live, func(span IssuedSpan) bool { return s.mayPrune(span.Until, span.Keep, now) })
		if len(live) == 0 {
			continue
		}
		all := live[0]
		for _, span := range live[1:] {
			all = all.join(span)
		}

		for _, n := range compareCertificates(had.list, has.list) {
			n.Issue = all.To
			n.Until = all.Until
			n.Keep = all.Keep
			n.Roots = before.Grants.listIssuingRoots(before.Grants.issuersOf(had.list.Item(n.Grant))...)
			list = append(list, n)
		}
	}

	slices.SortFunc(list, compareNarrowed)
	return list
}

// compareCertificates compares two lists of grants of one node, and returns a record for each
// certificate that loses rights. It fills in only Node, Grant, Taken and IsRoutine.
func compareCertificates(had, has *grants.List) (list []NarrowedCertificates) {
	isMoved := had.Name != has.Name || !slices.Equal(had.Addresses, has.Addresses)
	for _, old := range had.Items {
		at, isKept := slices.BinarySearchFunc(has.Items, old.Name, func(i *grants.Item, name string) int { return strings.Compare(i.Name, name) })
		if !isKept || old.Certificate == nil || has.Items[at].Certificate == nil {
			continue
		}

		next := has.Items[at].Certificate
		hasSameSettings := reflect.DeepEqual(old.Certificate, next)
		if hasSameSettings && !isMoved {
			continue
		}

		if taken := old.Certificate.ListRights(had).ListTaken(next.ListRights(has)); len(taken) > 0 {
			list = append(list, NarrowedCertificates{Node: had.Node, Grant: old.Name, Taken: taken, IsRoutine: hasSameSettings})
		}
	}
	return list
}

// followNarrowed updates Grants.Narrowed after a command. It adds the certificates that have lost rights
// since the given earlier state, and drops the records that have ended.
func (d *draft) followNarrowed(before *State) {
	if d.FeatureLevel < LevelNarrowed {
		return
	}

	all := d.ListNarrowedSince(before, d.now)
	added := len(all)
	if added+len(d.Grants.Narrowed) == 0 {
		return
	}

	lost := map[string][]Revoked{} // certificates to revoke, by CA name
	for _, n := range d.Grants.Narrowed {
		if !d.keepsCertificateGrant(before, &n) {
			// revokeLost has revoked the certificates, unless it has deferred that for a dormant CA.
			for _, r := range n.Roots {
				if d.Grants.FindDormant(r.Authority) != nil {
					lost[r.Authority] = append(lost[r.Authority], d.listNarrowedSerials(before.Nodes[n.Node], &n)...)
				}
			}
			continue
		}

		if list := d.GrantsOf(n.Node); list != before.GrantsOf(n.Node) {
			n.Taken = dropRecords(n.Taken, list.Item(n.Grant).Certificate.ListRights(list).Covers)
		}
		if len(n.Taken) == 0 || d.mayPrune(n.Until, n.Keep, d.now) {
			continue
		}

		if at, isAgain := slices.BinarySearchFunc(all[:added], n, compareNarrowed); isAgain {
			all[at].merge(&n)
		} else {
			all = append(all, n)
		}
	}

	d.ownGrants()
	d.Revocations.Forgotten += max(len(all)-maxNarrowed, 0)
	d.Grants.Narrowed = slices.SortedFunc(slices.Values(all[:min(len(all), maxNarrowed)]), compareNarrowed)
	for name, serials := range lost {
		d.revoke(name, serials)
	}
}

// keepsCertificateGrant reports whether the node of n, in the incarnation that it has in the given
// earlier state, still gets certificates under n's grant.
func (s *State) keepsCertificateGrant(before *State, n *NarrowedCertificates) bool {
	list := s.GrantsOf(n.Node)
	i := list.Item(n.Grant)
	return i != nil && i.Certificate != nil && list.Incarnation == before.Nodes[n.Node].Incarnation
}

// merge extends n by an earlier record of the same node and grant.
func (n *NarrowedCertificates) merge(earlier *NarrowedCertificates) {
	n.Taken = lists.AppendNew(slices.Clone(earlier.Taken), n.Taken...)
	keepNewest(&n.Taken, maxTaken)
	n.Roots = joinRoots(n.Roots, earlier.Roots)
	n.IsRoutine = n.IsRoutine && earlier.IsRoutine
}

// listNarrowedSerials returns a revocation entry for each certificate that n describes. node is n's node.
func (d *draft) listNarrowedSerials(node *Node, n *NarrowedCertificates) []Revoked {
	var issued Issued
	for _, span := range node.Issued.Live {
		span.To = min(span.To, n.Issue)
		issued.Live = append(issued.Live, span)
	}
	return d.listSerials(&Node{UUID: node.UUID, Incarnation: node.Incarnation, Issued: &issued}, n.Grant)
}

// forgetNarrowedRoots removes the root certificates for which isFormer returns true from the records of
// narrowed certificates, and drops the records that have none left. The caller must own d.Grants.
func (d *draft) forgetNarrowedRoots(isFormer func(IssuingRoot) bool) {
	var kept []NarrowedCertificates
	for _, n := range d.Grants.Narrowed {
		if n.Roots = dropRecords(n.Roots, isFormer); len(n.Roots) > 0 {
			kept = append(kept, n)
		}
	}
	d.Grants.Narrowed = kept
}

// checkNarrowed validates Grants.Narrowed in a decoded snapshot.
func (s *State) checkNarrowed() error {
	all := s.Grants.Narrowed
	isBad := func(n NarrowedCertificates) bool {
		node := s.Nodes[n.Node]
		return s.FeatureLevel < LevelNarrowed || node == nil || node.Issued == nil || !validTime(n.Until)
	}
	if !slices.IsSortedFunc(all, compareNarrowed) || slices.ContainsFunc(all, isBad) {
		return errors.New("the record of narrowed certificates is not well formed")
	}
	return nil
}
