package remaining

import (
	"time"

	"rolekey/cluster"
)

// LevelReplacedSecrets is the lowest feature level at which the cluster state stores [SecretUse]
// records.
const LevelReplacedSecrets = 12

// SecretUse records the nodes on which a systemd unit was given a value of a secret that has since been
// replaced.
type SecretUse struct {
	Secret   string           `json:"secret"`
	Unit     string           `json:"unit"`
	Replaced time.Time        `json:"replaced"` // when the old value stopped being delivered to the unit
	Nodes    []cluster.NodeID `json:"nodes"`
}
