package rpc

import (
	"fmt"
	"net/http"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// Overruled is a map that a recovery, or a restored backup, did not know: it is
// newer than the one from which the cluster went on. Its decisions are void.
// Somebody must check whether they were right.
type Overruled struct {
	Version    cluster.Version `json:"version"`
	Hash       cluster.Digest  `json:"hash"`
	Candidates []NodeRef       `json:"candidates"` // by that map
	Unlisted   []NodeRef       `json:"unlisted"`   // members of today that were none: removed there, or added since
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

// toldNodes is how many nodes a sentence names at most.
const toldNodes = 8

// String returns a sentence for people.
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
	return safetext.JoinNames(names, toldNodes)
}

// OverruledClaim names the map that a node held when a recovery that did not know it came into
// force. Unlike Overruled, it stays when local root trusts the map in force.
type OverruledClaim struct {
	Epoch   uint64          `json:"epoch"`            // of the map in force on the node
	Version cluster.Version `json:"version,omitzero"` // zero: no map was overruled
	Hash    cluster.Digest  `json:"hash,omitzero"`
}

// OverruledProof lets the master verify an OverruledClaim.
type OverruledProof struct {
	Maps []candmap.Envelope `json:"maps"` // those that changed the authority, and then the overruled one
	Docs [][]byte           `json:"docs"` // of its roster; none if the node did not have all
}

// The methods of noded that tell the master what a recovery overruled.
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
