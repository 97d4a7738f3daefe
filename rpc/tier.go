package rpc

import (
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/pki"
)

// Peer is the identity of the other end of a connection, as established by the TLS handshake. Digest,
// Pin and Identity are valid only if HasCert is true, which means that the peer presented a certificate
// from the cluster's CA and has its private key.
type Peer struct {
	HasCert  bool
	Digest   cluster.Digest // SHA-256 of the certificate in DER
	Pin      cluster.Digest // SHA-256 of the certificate's SubjectPublicKeyInfo
	Identity pki.Identity
}

// Grant describes a peer's RPC access rights according to one version of the map and roster.
type Grant struct {
	Tier   Tier
	Node   cluster.NodeID // the peer's node; zero if the peer is unauthenticated
	Digest cluster.Digest // digest of the peer's certificate
	Lack   cluster.Code   // error code that explains why Tier is not higher; empty for the master

	// Ended is true if the peer's certificate has expired but is still within the grace period, in
	// which the peer can use it only to get a new one. It is set only for TierMember.
	Ended bool

	expiryErr *cluster.Error // the error to return if certificate expiry has removed all rights; otherwise nil
}

// applyExpiry reduces the peer's rights if its certificate has expired. During the grace period a
// member is still identified by its key in the roster, so it may make the calls that get it a new
// certificate. After that period it loses all rights. An expired candidate certificate loses all rights
// immediately.
func (g *Grant) applyExpiry(id *pki.Identity, now time.Time) {
	switch {
	case g.Tier == TierOpen || !id.Expired(now):
	case g.Tier > TierMember:
		*g = Grant{Lack: cluster.CodeNoCertificate, expiryErr: errExpired}
	case id.Lapsed(now):
		*g = Grant{Lack: cluster.CodeNoCertificate, expiryErr: errLapsed}
	default:
		g.Ended = true
	}
}

// Classify returns the access rights that view gives to peer. It has no side effects, never fails, and
// does not allocate.
//
// A candidate is identified by the exact digest of its certificate, and a member by the public key of
// its identity certificate. In both cases the matching entry of the map or roster must have the same
// UUID as the certificate, because a match in another node's entry proves nothing.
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
		g.Lack = cluster.CodeIdentityMismatch // a valid map never lists an identity certificate
	default:
		g.Tier, g.Lack = TierMember, cluster.CodeNotInMap
	}
}

// Allow returns nil if a peer with the rights g may call the method m, and otherwise the error to send.
// fresh tells whether the lease of view's map is still valid. Allow does not allocate if it returns
// nil.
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
			WithHint("the node has no valid beacon; noded status on it says why, such as the network or a wrong clock")
	}
	return nil
}

// refuse returns the error that explains why the peer's tier is too low for the method m.
func (g *Grant) refuse(m *Method) *cluster.Error {
	switch {
	case g.expiryErr != nil:
		return g.expiryErr
	case g.Ended:
		return errExpired
	case (g.Lack == cluster.CodeNotInRoster || g.Lack == cluster.CodeUnavailable) && m.Tier >= TierCandidate:
		// The method requires a candidate, and candidates are listed in the map. So report that the
		// peer is missing from the map, not from the roster.
		return tierRefusals[cluster.CodeNotInMap]
	case g.Lack == cluster.CodeNotInMap && m.Tier == TierMember:
		// A former candidate used its candidate certificate for a method that needs only membership, so
		// report that it is missing from the roster.
		return tierRefusals[cluster.CodeNotInRoster]
	}
	return tierRefusals[g.Lack]
}

var (
	errExpired = cluster.Errorf(cluster.CodeNoCertificate, "the caller's certificate has expired").
			WithHint("the node renews it automatically; if not, check its clock and its log")
	errLapsed = cluster.Errorf(cluster.CodeNoCertificate,
		"the caller's certificate expired more than %d days ago, so it cannot be renewed", pki.Grace/(24*time.Hour)).
		WithHint(readdUnlessCopy)
)

// Readd is the error hint for a node that was offline for so long that it must join the cluster again.
const Readd = "the node was offline for too long and must be admitted again: " +
	"run gnt-node add --readd NAME on the master, then noded leave --yes and noded join - on the node"

// readdUnlessCopy is the variant of the hint Readd for a machine that may have been started from an old
// disk image of a node.
const readdUnlessCopy = "unless the machine is an old copy of a node that runs, " + Readd

// tierRefusals maps each value of Grant.Lack to the error sent to the peer. The errors are shared, so copy one
// before changing it.
var tierRefusals = map[cluster.Code]*cluster.Error{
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
