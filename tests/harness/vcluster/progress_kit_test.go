package vcluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// trial is a cluster of which a test demands G11: a master, and the removal of bob.
type trial struct {
	*Cluster
	bob    cluster.SSHKey
	alice  *Person // who unlocks candidates; nil: the cluster does not lock
	broken []*Node // nothing is demanded of these

	// lacksCandidate says that one has left to join again, or that a promotion may have failed during an
	// outage. The unused keys of that node stay for ten minutes.
	lacksCandidate bool
}

// runTrial runs a scenario in a new cluster. Trials with the same seed have the same UUIDs.
func runTrial(t *testing.T, seed uint64, nodes int, o Options, scenario func(*trial)) {
	cryptotest.SetGlobalRandom(t, seed)
	synctest.Test(t, func(t *testing.T) {
		o.Lease = max(o.Lease, 30*time.Second)
		s := &trial{Cluster: New(t, nodes, o)}
		s.bob = s.addPerson("bob")
		s.Settle()
		s.SyncDisks()
		scenario(s)
	})
}

func (s *trial) addPerson(name string) cluster.SSHKey {
	parsed, _, _, _, err := ssh.ParseAuthorizedKey(hostKey(s.Cluster))
	s.must(err)
	key := sshkeys.KeyOf(parsed)
	_, err = s.changePerson(roles.AdminRequest{Name: name, New: true, SSH: &[]cluster.SSHKey{key}})
	s.must(err)
	return key
}

func (s *trial) changePerson(r roles.AdminRequest) (*state.Job, error) {
	op, err := opcode.New(opcode.ClusterAdmin, r.Name, r)
	s.must(err)
	return s.runJob(func(master *Node) (int64, error) {
		return master.Masterd().Submit(s.t.Context(), []json.RawMessage{op.Body}, []string{op.Summary}, "test", rpc.NewRequestID())
	})
}

func (s *trial) runChange(ch Change) (*state.Job, error) {
	return s.runJob(func(master *Node) (int64, error) { return s.SubmitTo(master, ch) })
}

// runJob submits a job as soon as there is a master, and returns an error unless it succeeds.
func (s *trial) runJob(submit func(master *Node) (int64, error)) (j *state.Job, err error) {
	var id int64
	err = s.poll(time.Minute, func() error {
		master, err := s.one()
		if err == nil {
			id, err = submit(master)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	err = s.poll(2*time.Minute, func() error {
		st, err := s.State()
		if err != nil {
			return err
		}
		if j = st.Jobs[id]; j == nil || !j.Status.Ended() {
			return fmt.Errorf("job %d does not end", id)
		}
		return nil
	})
	if err == nil && j.Status != state.JobSuccess {
		err = fmt.Errorf("job %d %v: %s: %s", id, j.Summary, j.Status, j.Error)
	}
	return j, err
}

// poll checks a condition at growing intervals, and meanwhile unlocks the candidates that ask for it.
func (s *trial) poll(limit time.Duration, cond func() error) (err error) {
	for end, pause := s.Now()+limit, 10*time.Millisecond; ; pause = min(2*pause, time.Second) {
		s.Pass(pause)
		for _, n := range s.Up() {
			if s.alice != nil && cluster.CodeOf(n.ready()) == cluster.CodeLocked {
				_ = n.Unlock(s.alice) // the condition shows a failure
			}
		}
		if err = cond(); err == nil || s.Now() > end {
			return err
		}
	}
}

// demandRemoval removes bob, whose key must then leave all members that run and are not broken.
func (s *trial) demandRemoval() error {
	if _, err := s.changePerson(roles.AdminRequest{Name: "bob", Remove: true, Force: true}); err != nil {
		return err
	}
	return s.poll(time.Minute, s.checkBobIsOut)
}

func (s *trial) checkBobIsOut() error {
	st, err := s.State()
	if err != nil {
		return err
	}
	for _, n := range s.Up() {
		keys, readErr := n.Authorized()
		if st.Node(n.ID) != nil && !slices.Contains(s.broken, n) && (readErr != nil || slices.Contains(keys, string(s.bob.Blob))) {
			err = errors.Join(err, readErr, fmt.Errorf("bob's key stays on %s", n.Short()))
		}
	}
	return err
}

// checkVerify returns an error of verify that is neither about a broken node nor about sshd, which
// virtual nodes lack.
func (s *trial) checkVerify() error {
	j, err := s.runChange(Change{ID: opcode.ClusterVerify})
	if err != nil {
		return err
	}
	st, err := s.State()
	if err != nil {
		return err
	}
	for _, line := range slices.Concat(j.Log...) {
		isNamed := func(n *Node) bool {
			return strings.Contains(line.Text, n.Short()) || st.Node(n.ID) != nil && strings.Contains(line.Text, string(st.NameOf(n.ID)))
		}
		isAboutPool := strings.Contains(line.Text, "Not enough master candidates") || strings.Contains(line.Text, "is not a master candidate, but")
		isExpected := strings.Contains(line.Text, "ssh communication") || s.lacksCandidate && isAboutPool
		if strings.Contains(line.Text, "- ERROR") && !isExpected && !slices.ContainsFunc(s.broken, isNamed) {
			return fmt.Errorf("verify: %s", line.Text)
		}
	}
	return nil
}
