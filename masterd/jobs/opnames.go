package jobs

import (
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/opcode"
)

// Aliases for the operation names in package opcode, kept for compatibility.
const (
	OpNodeSetParams      = opcode.NodeSetParams
	OpNodeAdd            = opcode.NodeAdd
	OpNodeRemove         = opcode.NodeRemove
	OpClusterVerify      = opcode.ClusterVerify
	OpNodeRekey          = opcode.NodeRekey
	OpClusterSet         = opcode.ClusterSetParams
	OpClusterRename      = opcode.ClusterRename
	OpClusterKeys        = opcode.ClusterSSHKeys
	OpNodeReadd          = opcode.NodeReadd
	OpNodeRename         = opcode.NodeRename
	OpNodeAcceptHostKeys = opcode.NodeAcceptHostKeys
	OpTagsSet            = opcode.TagsSet
	OpTagsDel            = opcode.TagsDel
	OpClusterRedist      = opcode.ClusterRedistConf
	OpClusterRenewDue    = opcode.ClusterRenewDue
	OpClusterRenew       = opcode.ClusterRenewCrypto
)

// Kinds of objects that have tags.
const (
	TagsOfCluster = ops.TagsOfCluster
	TagsOfNode    = ops.TagsOfNode
)
