package enroll

import (
	"testing"

	"rolekey/candmap"
	"rolekey/tests/harness/rollbacktest"
)

// Releases before 0.3.0 lack some options of init. The file has those only if root gave them.
func TestOlderReleasesReadFiles(t *testing.T) {
	type address struct{ Address, Netdev string }
	rollbacktest.CheckFile[initRecord, struct {
		Cluster, Node string
		Init          struct {
			Cluster, Node, Policy string
			Addresses             []string
			RecoveryRecipient     []string `json:"recovery_recipient"`
			NoRecoveryKey         bool     `json:"no_recovery_key"`
			CandidatePoolSize     int      `json:"candidate_pool_size"`
			LeaseSeconds          int      `json:"lease_seconds"`
			SSHLeaseSeconds       int      `json:"ssh_lease_seconds"`
			SSHReach              string   `json:"ssh_reach"`
			SSHSetup              bool     `json:"ssh_setup"`
			SSHAuthorize          string   `json:"ssh_authorize"`
			SSHKeyMode            string   `json:"ssh_key_mode"`
			SSHKeyType            string   `json:"ssh_key_type"`
			SSHKeyBits            int      `json:"ssh_key_bits"`
			SSHKeyStorage         string   `json:"ssh_key_storage"`
			PeopleLeaseSeconds    int      `json:"people_lease_seconds"`
			FailoverBy            string   `json:"failover_by"`
			MinRSABits            int      `json:"min_rsa_bits"`
			MasterAddress         address  `json:"master_address"`
		}
	}](t)
	rollbacktest.CheckFile[candmap.Recovery, struct {
		Threshold uint8
		Keys      [][32]byte
	}](t)
	rollbacktest.CheckFile[joining, struct{ Record, Cluster, Name string }](t)
	rollbacktest.CheckFile[restoring, struct {
		Cluster, Node, Name string
		Incarnation         uint64
	}](t)
}
