package remaining

import (
	"time"

	"rolekey/cluster"
)

// LevelReplacedSecrets is the lowest feature level at which the cluster state stores [SecretUse]
// records.
const LevelReplacedSecrets = 12

// SecretUse describes a secret whose value has been replaced. It records the nodes on which a systemd
// unit had received the old value.
type SecretUse struct {
	Secret   string           `json:"secret"`
	Unit     string           `json:"unit"`
	Replaced time.Time        `json:"replaced"` // when the old value stopped being delivered to the unit
	Nodes    []cluster.NodeID `json:"nodes"`
}
