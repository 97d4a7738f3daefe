package health

import (
	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

// AdviseTrust returns the remedy that makes a node accept the map with the given hash, which the node
// cannot verify by itself. The node then obeys whoever that map names.
func AdviseTrust(node cluster.Name, hash cluster.Digest) finding.Remedy {
	return finding.RunOnNode(node, "noded trust "+hash.String()).WithCondition("if you trust the present master")
}
