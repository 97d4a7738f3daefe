package clusterwide

import (
	"rolekey/cluster"
	"rolekey/tools/internal/output"
)

// describeGanetiMode returns the line of gnt-cluster info about an adopted Ganeti, if there is one.
func describeGanetiMode(mode cluster.GanetiMode) []output.Item {
	if mode == "" {
		return nil
	}
	return []output.Item{{Key: "Beside Ganeti", Value: string(mode)}}
}
