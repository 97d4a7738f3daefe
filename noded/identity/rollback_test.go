package identity

import (
	"testing"

	"rolekey/tests/harness/rollbacktest"
)

func TestOlderReleasesReadFiles(t *testing.T) {
	rollbacktest.CheckFile[Identity, struct {
		Format, Incarnation         int
		Cluster, Node, Name, Record string
		Addresses                   []string
		Ports                       struct{ Noded, Masterd, Gossip, RAPI, SSH uint16 }
	}](t)
}
