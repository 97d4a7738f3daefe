package vcluster

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

// held returns the blobs of the SSH keys whose private keys are on the node.
func (n *Node) held() (keys []string) {
	for _, f := range []string{n.at.SSHKey(), n.at.SSHKey() + ".next"} {
		text, err := os.ReadFile(f)
		if err != nil {
			continue
		}
		if blob, ok := parsePublicHalf(text); ok && !slices.Contains(keys, blob) { // both files can contain the same key
			keys = append(keys, blob)
		}
	}
	return keys
}

// publicHalves remembers the results of parsePublicHalf, which keyWatch needs every few milliseconds.
var publicHalves sync.Map

func parsePublicHalf(private []byte) (blob string, ok bool) {
	known, _ := publicHalves.Load(string(private))
	if blob, ok = known.(string); ok {
		return blob, true
	}
	k, err := ssh.ParsePrivateKey(private)
	if err != nil {
		return "", false
	}
	blob = string(k.PublicKey().Marshal())
	publicHalves.Store(string(private), blob)
	return blob, true
}

// keyWatch checks all nodes after every event. The current master's key must open every fresh
// node that the master can reach. Keys that a normal node ever had must open none.
type keyWatch struct {
	c     *Cluster
	apart map[*Node]bool // cut off from the master
	ever  map[*Node]map[string]bool
	over  chan struct{}
	ended sync.WaitGroup
}

const watchStep = 5 * time.Millisecond

func (c *Cluster) watchKeys() *keyWatch {
	w := &keyWatch{c: c, apart: map[*Node]bool{}, ever: map[*Node]map[string]bool{}, over: make(chan struct{})}
	w.ended.Go(func() {
		for {
			select {
			case <-w.over:
				return
			case <-time.After(watchStep):
			}
			w.look()
		}
	})
	return w
}

func (w *keyWatch) stop() {
	close(w.over)
	w.ended.Wait()
}

func (w *keyWatch) look() {
	w.c.awaitIdle()
	master, err := w.c.one()
	if err != nil {
		return
	}
	st, err := master.Masterd().State()
	if err != nil {
		return
	}
	for _, n := range w.c.Up() {
		w.note(n)
	}
	for _, n := range w.c.Up() {
		if in := st.Node(n.ID); in == nil || in.Flags.Offline || w.apart[n] {
			continue
		}
		w.judge(st, master, n)
	}
}

func (w *keyWatch) note(n *Node) {
	if w.ever[n] == nil {
		w.ever[n] = map[string]bool{}
	}
	for _, k := range n.held() {
		w.ever[n][k] = true
	}
}

func (w *keyWatch) judge(st *state.State, master, n *Node) {
	open, err := n.Authorized()
	if err != nil {
		w.c.t.Error(err)
		return
	}
	if st.Params.SSHSetup && len(open) > 0 && !slices.ContainsFunc(master.held(), func(k string) bool { return slices.Contains(open, k) }) && n.isFresh() {
		w.c.t.Errorf("at %v: no key of the master's opens %s", w.c.Now(), n.Short())
	}
	if idle(st) != nil {
		return // a job that takes a role away is not finished yet
	}
	for former, keys := range w.ever {
		if in := st.Node(former.ID); in != nil && in.Flags.MasterCandidate {
			continue
		}
		for k := range keys {
			if slices.Contains(open, k) && n.isFresh() {
				w.c.t.Errorf("at %v: what %s held opens %s", w.c.Now(), former.Short(), n.Short())
			}
		}
	}
}

// isFresh is asked last, because the view is expensive.
func (n *Node) isFresh() bool {
	v, err := n.View()
	return err == nil && v.Fresh
}

// ssh returns a change of the settings for SSH keys.
func sshChange(ch Change) Change {
	ch.ID = opcode.ClusterSetParams
	return ch
}

var sshChanges = []Change{
	sshChange(Change{KeyMode: cluster.KeyShared}), sshChange(Change{KeyType: "ecdsa"}), sshChange(Change{KeyMode: cluster.KeyPerCandidate}),
	sshChange(Change{KeyType: "ed25519", KeyMode: cluster.KeyShared}), sshChange(Change{SSHSetup: new(false)}), sshChange(Change{SSHSetup: new(true)}),
	sshChange(Change{KeyMode: cluster.KeyPerCandidate}),
}

// TestG4KeysChangeQuietly: during changes of the keys, losses of a role and promotions, the
// master can always log in, and normal nodes never can.
func TestG4KeysChangeQuietly(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{}, func(t *testing.T, c *Cluster) {
		w := c.watchKeys()
		defer w.stop()
		for i, ch := range sshChanges {
			c.Must(ch)
			c.Settle()
			target := c.Node(2 + i%4)
			if c.Master() == target {
				continue
			}
			c.Must(Candidate(target, true))
			c.Must(Candidate(target, false))
			c.Settle()
		}
	})
}

// TestG7KeysChangeAndCrash kills the master, or cuts a candidate off, at every moment of a
// change. At the end the keys are as required.
func TestG7KeysChangeAndCrash(t *testing.T) {
	suite.Require(t, suite.Slow)
	for i, ch := range sshChanges[:4] {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			suite.KeepInCI(t, i == 0)
			Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
				for _, before := range sshChanges[:i] {
					c.Must(before)
				}
				for k := range 6 {
					c.Settle()
					w := c.watchKeys()
					master := c.Master()
					id, err := c.SubmitTo(master, ch)
					c.must(err)
					c.Pass(time.Duration(k) * step)
					if k%2 == 0 {
						master.Restart()
					} else {
						other := c.other()
						w.apart[other] = true
						c.Partition(other)
						c.Pass(time.Second)
						c.Heal()
					}
					c.Job(id)
					w.stop()
					c.Settle()
					c.Await(5*time.Minute, c.sameKeys)
					if i > 0 {
						c.Must(sshChanges[i-1])
					} else {
						c.Must(sshChange(Change{KeyMode: cluster.KeyPerCandidate}))
					}
				}
			})
		})
	}
}

// sameKeys returns nil if every candidate has exactly the keys that the map lists.
func (c *Cluster) sameKeys() error {
	st, err := c.State()
	if err != nil {
		return err
	}
	for _, e := range st.HeadMap().Candidates {
		held := c.ByID(e.UUID).held()
		if len(held) != len(e.SSH) || len(held) == 1 && !bytes.Equal([]byte(held[0]), e.SSH[0].Blob) {
			return fmt.Errorf("%s holds %d keys, and the map lists %d, or others", e.Name, len(held), len(e.SSH))
		}
	}
	return nil
}
