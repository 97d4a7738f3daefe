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
	Version cluster.Version `json:"version"`
	Hash    cluster.Digest  `json:"hash"`
	// Candidates lists the candidates of the overruled map.
	Candidates []NodeRef `json:"candidates"`
	// Unlisted names current members that the overruled map did not list. Either it had removed them, or they were
	// added later.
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
	// Epoch is the epoch of the map in force on the node.
	Epoch   uint64          `json:"epoch"`
	Version cluster.Version `json:"version,omitzero"` // zero: no map was overruled
	Hash    cluster.Digest  `json:"hash,omitzero"`
}

// OverruledProof lets the master verify an OverruledClaim.
type OverruledProof struct {
	// Maps has the maps that changed the authority, followed by the overruled map.
	Maps []candmap.Envelope `json:"maps"`
	// Docs has the roster documents of the overruled map. It is empty unless the node had all of them.
	Docs [][]byte `json:"docs"`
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
