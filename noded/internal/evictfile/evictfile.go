// Package evictfile defines the format of evicted.json.
package evictfile

import (
	"rolekey/cluster"
	"rolekey/rpc"
)

// Format is the format version of evicted.json.
const Format = 1

// Content is the content of evicted.json: the candidates that the local administrator has told this
// node to refuse. An eviction is saved there before it takes effect.
type Content struct {
	Format  int            `json:"format"`
	Cluster cluster.UUID   `json:"cluster"`
	Evicted []rpc.Eviction `json:"evicted"`
}
