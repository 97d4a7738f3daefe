package rpc

import (
	"rolekey/cluster"
)

// instanceHeader has the Instance of a noded that calls.
const instanceHeader = "Rolekey-Instance"

// MaxCallers limits MapAck.Callers.
const MaxCallers = 16

// Instance is one start of a noded. Two at the same time with one identity are a node and its copy.
// It has an age in place of a time, because clocks differ.
type Instance struct {
	Node  cluster.NodeID `json:"node"`
	ID    cluster.UUID   `json:"id"` // random
	AgeMS int64          `json:"age_ms"`
}

// ReadInstance returns the ID that the caller gives for its noded; zero for release 0.3.0 and for masterd.
func (q *Request) ReadInstance() cluster.UUID {
	id, _ := cluster.ParseUUID(q.HTTP.Header.Get(instanceHeader))
	return id
}
