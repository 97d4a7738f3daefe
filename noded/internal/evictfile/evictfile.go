// Package evictfile defines the format of evicted.json.
package evictfile

import (
	"rolekey/cluster"
	"rolekey/rpc"
)

// Format is the number of the file's format.
const Format = 1

// Content is what local root decided. It is on disk before it has an effect.
type Content struct {
	Format  int            `json:"format"`
	Cluster cluster.UUID   `json:"cluster"`
	Evicted []rpc.Eviction `json:"evicted"`
}
