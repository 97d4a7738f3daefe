package jobs

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// diskKeys records every SSH key that a machine has had in a file.
type diskKeys struct{ seen []cluster.SSHKey }

func (d *diskKeys) record(w *world) {
	for _, m := range w.machines {
		for _, h := range m.ssh.held {
			if h.storage == cluster.StorageFile {
				d.seen = append(d.seen, h.public)
			}
		}
	}
}

// check returns an error if autolock is on and the map lists a key that is or was in a file.
func (d *diskKeys) check(w *world) error {
	d.record(w)
	s := w.State()
	for _, n := range s.Candidates() {
		if s.Lock.On && len(roles.WithoutSSHKeys(n.Keys.SSH, d.seen)) < len(n.Keys.SSH) {
			return fmt.Errorf("a valid SSH key of %s is or was on a disk", n.Name)
		}
	}
	return nil
}

// lockLike080 turns autolock on as release 0.8.0 did without SSH management: it keeps the storage.
func (w *world) lockLike080() {
	w.do(state.KindLock, state.LockChange{On: new(true)})
	w.do(state.KindLock, state.LockChange{Exposed: &[]cluster.NodeID{}})
}

// TestG9NoOrderOfSettingsLeavesSSHKeyOnDisk tries every change in every combination of settings that
// some order of changes reaches, including those that release 0.8.0 reached without SSH management.
func TestG9NoOrderOfSettingsLeavesSSHKeyOnDisk(t *testing.T) {
	const oldLock = "autolock of 0.8.0"
	changes := map[string]string{
		"lock":            autolock,
		"unlock":          noAutolock,
		"ssh":             setCluster(`"modify_ssh_setup":true`),
		"no ssh":          setCluster(`"modify_ssh_setup":false`),
		"file":            setCluster(`"ssh_key_storage":"file"`),
		"agent":           setCluster(`"ssh_key_storage":"agent"`),
		"shared":          setCluster(`"ssh_key_mode":"shared"`),
		"own":             setCluster(`"ssh_key_mode":"` + string(cluster.KeyPerCandidate) + `"`),
		"ssh with file":   setCluster(`"modify_ssh_setup":true,"ssh_key_storage":"file"`),
		"ssh with shared": setCluster(`"modify_ssh_setup":true,"ssh_key_mode":"shared","ssh_reach":"master"`),
		oldLock:           "",
	}

	// play makes the changes on a new cluster, and returns the resulting combination of settings.
	play := func(t *testing.T, order []string) string {
		w := newWorld(t, 2, 2)
		w.do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", Recipient: "age1alice"}})
		var disks diskKeys
		disks.record(w)

		for _, name := range order {
			if s := w.State(); name != oldLock {
				j := w.finish(w.submit(changes[name]))
				mustRefuse := s.Lock.On && strings.Contains(name, "file")
				if (j.Status != state.JobSuccess) != mustRefuse {
					t.Fatalf("%q: %s is %s: %s", order, name, j.Status, j.Error)
				}
			} else if !s.Params.SSHSetup && !s.Lock.On {
				w.lockLike080()
			}

			if err := disks.check(w); err != nil {
				t.Fatalf("%q: after %s, %v", order, name, err)
			}
		}

		s := w.State()
		if err := w.rolled(); err != nil {
			t.Errorf("%q: %v", order, err)
		}
		return fmt.Sprint(s.Lock.On, s.Params.SSHSetup, s.Params.SSH().Storage, s.Params.SSHKeyMode)
	}

	synctest.Test(t, func(t *testing.T) {
		reached := map[string]bool{play(t, nil): true}
		for orders := [][]string{nil}; len(orders) > 0; orders = orders[1:] {
			for _, name := range slices.Sorted(maps.Keys(changes)) {
				order := append(slices.Clone(orders[0]), name)
				if settings := play(t, order); !reached[settings] {
					reached[settings] = true
					orders = append(orders, order)
				}
			}
		}

		// Of the 16 combinations, two have autolock, SSH management and key files.
		if len(reached) != 14 {
			t.Errorf("reached %d combinations of settings, want 14: %v", len(reached), reached)
		}
	})
}

// TestG9SSHKeysOnLockedDisksAreReplaced starts from the state that release 0.8.0 could leave. Each
// remedy ends the keys that were on the disks, even that of a candidate which does not answer.
func TestG9SSHKeysOnLockedDisksAreReplaced(t *testing.T) {
	for _, mode := range []cluster.SSHKeyMode{cluster.KeyPerCandidate, cluster.KeyShared} {
		for _, remedy := range []string{autolock, setCluster(`"ssh_key_storage":"agent"`), setCluster(`"modify_ssh_setup":true`)} {
			synctest.Test(t, func(t *testing.T) {
				w := lockWorld(t)
				w.finish(w.submit(setCluster(`"ssh_key_mode":"` + string(mode) + `"`)))
				w.lockLike080()
				var disks diskKeys
				if disks.check(w) == nil {
					t.Fatal("the keys are not on the disks to begin with")
				}

				ca := w.State().CA.Cert
				w.at(3).up = false
				j := w.finish(w.submit(remedy))
				if err := disks.check(w); err != nil || j.Status != state.JobSuccess {
					t.Errorf("%s, %s: %v; the job is %s: %s", mode, remedy, err, j.Status, j.Error)
				}
				if s := w.State(); !slices.Equal(s.CA.Cert, ca) || !w.at(2).holds(s.Node(statetest.ID(2)).Keys.SSH) {
					t.Errorf("%s, %s: want the same CA, and a new SSH key on node2", mode, remedy)
				}
			})
		}
	}
}
