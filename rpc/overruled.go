package rpc

import (
	"fmt"
	"net/http"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// Overruled describes a map that was discarded when the cluster was recovered or restored. The recovery
// did not know of this map, and continued from an older one. The changes in the discarded map have been
// undone, so an administrator must review them.
type Overruled struct {
	Version cluster.Version `json:"version"`
	Hash    cluster.Digest  `json:"hash"`

	// Candidates lists the master candidates in the map that the recovery discarded.
	Candidates []NodeRef `json:"candidates"`

	// Unlisted holds current nodes that are missing from the roster of the map that the recovery
	// discarded. Each of them either had been removed from the cluster in that map, or was added later.
	// A long list is truncated.
	Unlisted []NodeRef `json:"unlisted"`
}

// NodeRef names a node.
type NodeRef struct {
	UUID cluster.NodeID `json:"uuid"`
	Name cluster.Name   `json:"name"`
}

// Values returns the fields for the audit log.
func (o *Overruled) Values() map[string]string {
	return map[string]string{"version": o.Version.String(), "hash": o.Hash.String(), "knew": o.String()}
}

// maxListedNodes is the maximum number of node names that formatNodeRefs lists.
const maxListedNodes = 8

// String returns a human-readable description of the discarded map.
func (o *Overruled) String() string {
	text := fmt.Sprintf("held map %s before the recovery, which did not know that map: its candidates were %s", o.Version, formatNodeRefs(o.Candidates))
	if len(o.Unlisted) > 0 {
		text += "; it did not list " + formatNodeRefs(o.Unlisted)
	}
	return text
}

func formatNodeRefs(nodes []NodeRef) string {
	var names []string
	for _, n := range nodes {
		names = append(names, string(n.Name))
	}
	return safetext.JoinNames(names, maxListedNodes)
}

// OverruledClaim is a node's report that a cluster recovery discarded the node's map. The recovery did
// not know of that map, and continued from an older one. After the local administrator has confirmed
// the current map with "noded trust", the node stops reporting Overruled, but still reports this claim.
type OverruledClaim struct {
	// Epoch is the epoch of the map in force on the node.
	Epoch   uint64          `json:"epoch"`
	Version cluster.Version `json:"version,omitzero"` // version of the replaced map; zero if there is none
	Hash    cluster.Digest  `json:"hash,omitzero"`
}

// OverruledProof lets the master verify an OverruledClaim.
type OverruledProof struct {
	// Maps holds the earlier maps that changed the signing authority, followed by the map that the
	// recovery discarded.
	Maps []candmap.Envelope `json:"maps"`

	// Docs holds the roster documents of the map that the recovery discarded. It is empty unless the
	// node had all of them.
	Docs [][]byte `json:"docs"`
}

// A cluster recovery that continues from an older map discards the newer maps that some nodes hold. The
// master calls these methods of noded to learn of the discarded maps.
var (
	MethodOverruled      = Method{Name: "overruled", Verb: http.MethodGet, Path: "/v1/overruled", Tier: TierMaster, Timeout: quickCall}
	MethodOverruledProof = Method{
		Name:     "overruled-proof",
		Verb:     http.MethodGet,
		Path:     "/v1/overruled/proof",
		Tier:     TierMaster,
		MaxReply: deliveryBody,
		Timeout:  slowCall,
	}
)
