package rpc

import (
	"rolekey/cluster"
)

// instanceHeader is the HTTP header in which a calling noded sends its Instance.ID.
const instanceHeader = "Rolekey-Instance"

// MaxCallers is the maximum length of MapAck.Callers.
const MaxCallers = 16

// Instance identifies one run of a noded process. Two simultaneous instances for the same node show
// that its machine has been cloned. AgeMS is an age rather than a timestamp, because the nodes' clocks
// may differ.
type Instance struct {
	Node  cluster.NodeID `json:"node"`
	ID    cluster.UUID   `json:"id"` // chosen at random when noded starts or joins
	AgeMS int64          `json:"age_ms"`
}

// ReadInstance returns the Instance.ID that the calling noded sent. It returns zero if the caller is
// masterd, which sends none.
func (q *Request) ReadInstance() cluster.UUID {
	id, _ := cluster.ParseUUID(q.HTTP.Header.Get(instanceHeader))
	return id
}
