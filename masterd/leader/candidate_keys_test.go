package leader

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/jobs"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// sshLab has candidates 1 and 2 and a regular node 3.
func sshLab(t *testing.T) *statetest.Lab {
	lab := labOf(t, 2, 120)
	lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelSSH})
	lab.Promote(2)
	return lab
}

// queued counts the jobs that replace SSH keys and have not ended.
func (r *reign) queued() (n int) {
	for j := range r.l.cfg.Raft.State().ActiveJobs() {
		if slices.Equal(j.Summary, []string{"CLUSTER_SSH_KEYS"}) {
			n++
		}
	}
	return n
}

func (k *keyTwin) as(reply func(cluster.NodeID, rpc.KeyCreateRequest) rpc.CandidateKeys) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reply = reply
}

// TestLostSSHKeyIsReplaced: a node that was restarted answers with a key that
// the map does not list. There is one job for it, and none without need.
func TestLostSSHKeyIsReplaced(t *testing.T) {
	for _, lost := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			lab := sshLab(t)
			r := newReign(t, lab)
			r.world.up(members(1, 3)...)
			r.keys.as(func(id cluster.NodeID, q rpc.KeyCreateRequest) rpc.CandidateKeys {
				if q.SSHKey == nil || q.SSHKey.Shared != nil || q.SSHKey.SSHKeySpec != cluster.DefaultSSHKey || q.SSHKey.Storage != cluster.StorageFile {
					t.Errorf("order %+v", q.SSHKey)
				}
				if lost && id == statetest.ID(2) {
					return rpc.CandidateKeys{SSH: []cluster.SSHKey{statetest.SSHKey(9, "new")}}
				}
				return rpc.CandidateKeys{SSH: lab.S.Node(id).Keys.SSH}
			})
			r.lead()
			time.Sleep(5 * time.Minute)
			if n := r.queued(); n > 1 || n == 1 != lost {
				t.Errorf("lost %v: %d jobs", lost, n)
			}
		})
	}
}

// TestRollWaitsForWhoIsAway: a candidate whose key is not as wanted, and that
// does not answer, makes no jobs.
func TestRollWaitsForWhoIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := sshLab(t)
		lab.Do(state.KindSSHKeys, state.SSHKeysChange{Lists: []state.NodeSSHKeys{{Node: statetest.ID(2), SSH: []cluster.SSHKey{}}}})
		r := newReign(t, lab)
		r.world.up(statetest.ID(1), statetest.ID(3))
		r.lead()
		time.Sleep(5 * time.Minute)
		if n := r.queued(); n != 0 {
			t.Errorf("%d jobs", n)
		}
		r.world.up(statetest.ID(2))
		time.Sleep(time.Minute)
		if n := r.queued(); n != 1 {
			t.Errorf("it is back, and there are %d jobs", n)
		}
	})
}

// TestSharedKeyIsDeliveredAgain to a candidate that says that it lacks it, long
// before it would be asked anyway, and without a job.
func TestSharedKeyIsDeliveredAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := sshLab(t)
		shared, err := jobs.NewSharedKey(cluster.DefaultSSHKey)
		if err != nil {
			t.Fatal(err)
		}
		lab.Do(state.KindSharedKeys, state.SharedKeysChange{Keys: []state.SharedKey{shared}})
		lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHKeyMode: new(cluster.KeyShared)}})
		var c state.SSHKeysChange
		for _, i := range []int{1, 2} {
			c.Lists = append(c.Lists, state.NodeSSHKeys{Node: statetest.ID(i), SSH: []cluster.SSHKey{shared.Public}, Lost: true})
		}
		lab.Do(state.KindSSHKeys, c)
		r := newReign(t, lab)
		r.world.up(members(1, 3)...)
		has, sealed := true, 0
		r.keys.as(func(id cluster.NodeID, q rpc.KeyCreateRequest) rpc.CandidateKeys {
			switch {
			case q.SSHKey == nil || q.SSHKey.Shared == nil:
				t.Errorf("order %+v", q.SSHKey)
			case id == statetest.ID(2) && !has && q.SSHKey.Sealed == nil:
				return rpc.CandidateKeys{Recipient: recipient(t)}
			case q.SSHKey.Sealed != nil:
				has, sealed = true, sealed+1
			}
			return rpc.CandidateKeys{SSH: []cluster.SSHKey{shared.Public}}
		})
		r.lead()
		time.Sleep(10 * time.Second)
		r.keys.mu.Lock()
		has = false // its noded was restarted
		r.keys.mu.Unlock()
		r.world.mu.Lock()
		r.world.nodes[statetest.ID(2)].missing = true
		r.world.mu.Unlock()
		time.Sleep(50 * time.Second)
		r.keys.mu.Lock()
		defer r.keys.mu.Unlock()
		if sealed != 1 || r.queued() != 0 {
			t.Errorf("delivered %d times, %d jobs", sealed, r.queued())
		}
	})
}

// recipient is what a node that lacks the shared key answers.
func recipient(t *testing.T) []byte {
	t.Helper()
	r, err := sshkeys.NewRecipient()
	if err != nil {
		t.Fatal(err)
	}
	return r.Public()
}

// TestG7KeysAreEnsuredOnce for every candidate that answers: the master that
// promoted it may have died before it installed the certificate.
func TestG7KeysAreEnsuredOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 3, 120)
		lab.Promote(2)
		lab.Promote(3)
		r := newReign(t, lab)
		r.world.up(statetest.ID(1), statetest.ID(2), statetest.ID(4)) // node 3 is dead
		r.keys.fail = errors.New("busy")
		r.lead()
		time.Sleep(10 * time.Second)
		if n := r.keys.times(statetest.ID(2)); n < 3 {
			t.Errorf("a candidate that refuses was asked %d times", n)
		}
		r.keys.mu.Lock()
		r.keys.fail, r.keys.asked = nil, nil
		r.keys.mu.Unlock()
		time.Sleep(10 * time.Second)
		if n := r.keys.times(statetest.ID(2)); n != 1 {
			t.Errorf("a candidate that has its keys was asked %d times", n)
		}
		if n := r.keys.times(statetest.ID(3)) + r.keys.times(statetest.ID(4)); n > 0 {
			t.Errorf("a dead candidate or a normal node was asked %d times", n)
		}
		r.keys.mu.Lock()
		defer r.keys.mu.Unlock()
		if !r.keys.ssh {
			t.Error("a candidate is not told that SSH is set up")
		}
	})
}

// TestRenewalInstallsItsOwnCertificate: the job waits until all nodes have the map that lists a new
// certificate. The periodic check must not overtake it, or the candidate would be refused meanwhile.
func TestRenewalInstallsItsOwnCertificate(t *testing.T) {
	for _, hasJob := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			lab, node, renewed := sshLab(t), statetest.ID(2), []byte("renewed certificate")
			r := newReign(t, lab)
			r.world.up(members(1, 3)...)
			r.lead()
			time.Sleep(5 * time.Second)
			synctest.Wait() // a round that saw the change halfway would queue a job of its own
			if hasJob {
				if err := queueJob(t.Context(), r.l, rpc.NewRequestID(), ops.ClusterSSHKeys, ops.NoRequest{}); err != nil {
					t.Fatal(err)
				}
			}
			asked := r.keys.times(node)
			pins := []cluster.Digest{lab.S.Node(node).Pins(state.CertCandidate)[0], cluster.DigestOf(renewed)}
			overlap := state.NodeCerts{Node: node, Kind: state.CertCandidate, Cert: renewed, Pins: pins}
			if _, _, err := r.l.Change(t.Context(), state.KindNodeCerts, overlap, state.Meta{Actor: selfActor}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * reconcilePause)
			if isSent := r.keys.times(node) > asked; isSent == hasJob {
				t.Errorf("with a job: %t; the check has sent the certificate: %t", hasJob, isSent)
			}
		})
	}
}
