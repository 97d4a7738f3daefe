package rpc

import (
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/pki"
)

// Peer is what TLS proved about the other end of a connection. Digest, Pin and
// Identity are valid only if HasCert is true: the peer showed a certificate of our
// CA and has its key.
type Peer struct {
	HasCert  bool
	Digest   cluster.Digest // SHA-256 of the certificate in DER
	Pin      cluster.Digest // SHA-256 of its SubjectPublicKeyInfo
	Identity pki.Identity
}

// Grant is what a peer may do according to one view of the cluster.
type Grant struct {
	Tier   Tier
	Node   cluster.NodeID // the peer's; zero when it proved none
	Digest cluster.Digest // of its certificate
	Lack   cluster.Code   // why the tier is not higher; "" for the master

	// Ended is true if the certificate has expired, not long ago, so that the peer
	// can use it only to get a new one. Only members have such a grant.
	Ended bool

	gone *cluster.Error // why nothing is left of the grant; nil: it has not ended
}

// applyExpiry reduces the grant of a peer whose certificate has expired. A member is
// still known by its pin in the roster, so it may make the calls that get it a new
// certificate. A candidate loses all rights that it has as a candidate.
func (g *Grant) applyExpiry(id *pki.Identity, now time.Time) {
	switch {
	case g.Tier == TierOpen || !id.Ended(now):
	case g.Tier > TierMember:
		*g = Grant{Lack: cluster.CodeNoCertificate, gone: errExpired}
	case id.Lapsed(now):
		*g = Grant{Lack: cluster.CodeNoCertificate, gone: errLapsed}
	default:
		g.Ended = true
	}
}

// Classify returns the tier of a peer. It is pure and total, and does not allocate.
//
// A candidate is known by the exact digest of its certificate, a member by the
// pinned key of its identity. In both cases the UUID in the map or roster must be
// that of the certificate: a digest in the entry of another node proves nothing.
func Classify(view *candmap.View, peer *Peer) Grant {
	if !peer.HasCert {
		return Grant{Lack: cluster.CodeNoCertificate}
	}
	g := Grant{Node: peer.Identity.Node, Digest: peer.Digest}
	if view == nil || view.Map == nil {
		g.Lack = cluster.CodeNoMap
		return g
	}
	if peer.Identity.Kind == pki.KindIdentity {
		g.classifyMember(view, peer)
	} else {
		g.classifyCandidate(view, peer)
	}
	return g
}

func (g *Grant) classifyCandidate(view *candmap.View, peer *Peer) {
	entry := view.Map.ByClient(peer.Digest)
	switch {
	case entry == nil:
		g.Lack = cluster.CodeNotInMap
	case entry.UUID != peer.Identity.Node || entry.UUID.IsZero() || peer.Identity.Kind != pki.KindCandidate:
		g.Lack = cluster.CodeIdentityMismatch
	case entry.UUID == view.Map.Master:
		g.Tier = TierMaster
	default:
		g.Tier, g.Lack = TierCandidate, cluster.CodeNotMaster
	}
}

func (g *Grant) classifyMember(view *candmap.View, peer *Peer) {
	if view.Roster == nil {
		g.Lack = cluster.CodeUnavailable
		return
	}
	node := view.Roster.ByIdentity(peer.Pin)
	switch {
	case node == nil:
		g.Lack = cluster.CodeNotInRoster
	case node.UUID != peer.Identity.Node || node.UUID.IsZero():
		g.Lack = cluster.CodeIdentityMismatch
	case view.Map.ByClient(peer.Digest) != nil:
		g.Lack = cluster.CodeIdentityMismatch // an identity never stands in the map
	default:
		g.Tier, g.Lack = TierMember, cluster.CodeNotInMap
	}
}

// Allow returns nil if a peer with this grant may call the method now, else the
// refusal. It does not allocate if it returns nil.
func (g *Grant) Allow(m *Method, view *candmap.View, fresh bool) *cluster.Error {
	if g.Tier < m.Tier {
		return g.refuse(m)
	}
	if g.Ended && m.Tier > TierOpen && !m.Ended {
		return errExpired
	}
	if m.Tier == TierOpen || m.Stale {
		return nil
	}
	if m.Tier >= TierCandidate && !fresh && view.Map.Policy != cluster.PolicyBestEffort {
		return cluster.Errorf(cluster.CodeMapStale, "this node's candidate map %s is stale, so the node trusts no candidate", view.Map.At()).
			WithHint("the node receives no beacons: check the network between it and the master")
	}
	return nil
}

// refuse explains what the grant lacks for the method.
func (g *Grant) refuse(m *Method) *cluster.Error {
	switch {
	case g.gone != nil:
		return g.gone
	case g.Ended:
		return errExpired
	case (g.Lack == cluster.CodeNotInRoster || g.Lack == cluster.CodeUnavailable) && m.Tier >= TierCandidate:
		// The method needs a candidate, so the answer is about the map.
		return lacks[cluster.CodeNotInMap]
	case g.Lack == cluster.CodeNotInMap && m.Tier == TierMember:
		// A former candidate used its certificate for a call that needs a member.
		return lacks[cluster.CodeNotInRoster]
	}
	return lacks[g.Lack]
}

var (
	errExpired = cluster.Errorf(cluster.CodeNoCertificate, "the caller's certificate has expired").
			WithHint("the node renews it automatically; if not, check its clock and its log")
	errLapsed = cluster.Errorf(cluster.CodeNoCertificate,
		"the caller's certificate expired more than %d days ago, so it cannot be renewed", pki.Grace/(24*time.Hour)).
		WithHint(readdUnlessCopy)
)

// Readd is the hint for a node that was away for too long.
const Readd = "the node was offline for too long and must be admitted again: " +
	"run gnt-node add --readd NAME on the master, then noded leave --yes and noded join - on the node"

// readdUnlessCopy is Readd for a machine that may have been started from an old image of a node.
const readdUnlessCopy = "unless the machine is an old copy of a node that runs, " + Readd

// lacks has the refusal for each error code. A caller must copy one before changing it.
var lacks = map[cluster.Code]*cluster.Error{
	cluster.CodeNoCertificate: cluster.Errorf(cluster.CodeNoCertificate, "this call needs a client certificate of the cluster"),
	cluster.CodeNoMap: cluster.Errorf(cluster.CodeNoMap, "this node holds no candidate map").
		WithHint("the node is new, or its map was lost; the master will deliver one"),
	cluster.CodeNotInRoster: cluster.Errorf(cluster.CodeNotInRoster, "the certificate's key is not in the roster"),
	cluster.CodeUnavailable: cluster.Errorf(cluster.CodeUnavailable,
		"this node has lost its roster, so it does not know the members").WithHint("the master will deliver it"),
	cluster.CodeNotInMap:         cluster.Errorf(cluster.CodeNotInMap, "the certificate is not in the candidate map"),
	cluster.CodeIdentityMismatch: cluster.Errorf(cluster.CodeIdentityMismatch, "the certificate is listed for another node or another use"),
	cluster.CodeEvicted: cluster.Errorf(cluster.CodeEvicted, "root on this node has evicted the caller").
		WithHint("on this node, gnt-cluster evict --list shows it, and gnt-cluster evict --undo NODE undoes it"),
	cluster.CodeNotMaster: cluster.Errorf(cluster.CodeNotMaster, "only the master may do this"),
}
