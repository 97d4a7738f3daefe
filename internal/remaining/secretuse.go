package remaining

import (
	"time"

	"rolekey/cluster"
)

// LevelReplacedSecrets is the feature level from which the state stores a [SecretUse].
const LevelReplacedSecrets = 12

// SecretUse names nodes on which a unit had an earlier value of a secret.
type SecretUse struct {
	Secret   string           `json:"secret"`
	Unit     string           `json:"unit"`
	Replaced time.Time        `json:"replaced"` // when the grants stopped giving that value to the unit
	Nodes    []cluster.NodeID `json:"nodes"`
}
