package consensus

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
)

// ServerID returns the raft server ID of a node, in the form UUID/INCARNATION. The incarnation
// increases when a node is added to the cluster again, so raft treats such a node as a new server, and
// it never votes with its old log.
func ServerID(node cluster.NodeID, incarnation uint64) raft.ServerID {
	return raft.ServerID(node.String() + "/" + strconv.FormatUint(incarnation, 10))
}

// ParseServerID parses the result of ServerID.
func ParseServerID(id raft.ServerID) (cluster.NodeID, uint64, error) {
	text, number, ok := strings.Cut(string(id), "/")
	node, err1 := cluster.ParseUUID(text)
	incarnation, err2 := strconv.ParseUint(number, 10, 64)
	if !ok || err1 != nil || err2 != nil || ServerID(node, incarnation) != id {
		return cluster.NodeID{}, 0, fmt.Errorf("parse raft server id %q: want UUID/INCARNATION", truncateBody([]byte(id)))
	}
	return node, incarnation, nil
}
