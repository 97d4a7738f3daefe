package vcluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

// restoreHistory is a cluster with what a restore must preserve.
type restoreHistory struct {
	*crowd
	rand   *rand.Rand
	owner  *age.X25519Identity // opens backups and the recovery key
	keeper *Person             // unlocks candidates
	backup []byte

	members  []*Node
	people   []string
	seenCAs  [][]byte
	inBackup map[cluster.NodeID]*state.Node
}

func makeRenewalEvent(flags ...string) func(*restoreHistory) {
	return func(h *restoreHistory) { (&mesh{Cluster: h.Cluster}).runRenewal(flags...) }
}

// restoreEvents is what can happen before and after a backup.
var restoreEvents = map[string]func(*restoreHistory){
	"nothing":           func(*restoreHistory) {},
	"people":            (*restoreHistory).replacePerson,
	"node added":        (*restoreHistory).addNode,
	"node removed":      func(h *restoreHistory) { h.replaceNode(h.pickRegular()) },
	"node added again":  func(h *restoreHistory) { h.joinAgain(h.pickRegular()) },
	"later survivors":   (*restoreHistory).replaceRegulars,
	"other candidate":   func(h *restoreHistory) { h.Must(Candidate(h.others(1)[0], false)) },
	"other master":      func(h *restoreHistory) { (&mesh{Cluster: h.Cluster}).moveMaster() },
	"candidate offline": (*restoreHistory).interruptCandidate,
	"skipped maps":      (*restoreHistory).skipMaps,
	"many maps":         (*restoreHistory).makeManyMaps,
	"node certificates": makeRenewalEvent("new_node_certificates"),
	"gossip key":        makeRenewalEvent("new_gossip_key"),
	"signing keys":      makeRenewalEvent("new_signing_keys", "new_ssh_keys"),
	"cluster CA":        makeRenewalEvent("new_cluster_certificate"),
	"service CA":        makeRenewalEvent("new_service_authorities"),
	"shared SSH key":    func(h *restoreHistory) { h.Must(Change{ID: opcode.ClusterSetParams, KeyMode: cluster.KeyShared}) },
	"secret":            func(h *restoreHistory) { h.setSecret(fmt.Sprint(h.rand.Int())) },
	"autolock":          func(h *restoreHistory) { h.Must(Autolock(true)) },
	"recipient key":     (*restoreHistory).replaceKeeper,
	"recovery key":      (*restoreHistory).replaceRecoveryKey,
	"restore":           (*restoreHistory).restoreAndRefill,
}

// TestG5RestoreOfAnyBackup makes a backup within a random history, loses all candidates, and restores
// the backup with the maps of one survivor. Each row names events that come after the backup.
func TestG5RestoreOfAnyBackup(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	names, inCI := slices.Sorted(maps.Keys(restoreEvents)), []string{"cluster CA+later survivors", "candidate offline+autolock+secret"}
	for _, row := range slices.Concat(inCI, names, []string{"autolock+recipient key"}) {
		t.Run(row, func(t *testing.T) {
			suite.KeepInCI(t, slices.Contains(inCI, row))
			runRestoreHistory(t, func(h *restoreHistory) {
				events := []string{names[h.rand.IntN(len(names))], names[h.rand.IntN(len(names))]}
				at := h.rand.IntN(len(events) + 1)
				h.play(events[:at]...)
				h.makeBackup()
				h.play(slices.Concat(events[at:], strings.Split(row, "+"), []string{"people"})...)
				h.restore()
			})
		})
	}
}

// TestG5RestoreWithinCAChange: the backup is made, or the candidates are lost, while two CAs are trusted.
func TestG5RestoreWithinCAChange(t *testing.T) {
	suite.Require(t, suite.Systems)
	for phase, isReached := range map[string]func(*state.State, *Node) bool{
		"prepared": func(s *state.State, _ *Node) bool { return s.CA.Next != nil },
		"switched": func(s *state.State, _ *Node) bool { return len(s.CA.Old) > 0 },
		"issued":   func(s *state.State, n *Node) bool { return len(s.Node(n.ID).Server) > 1 },
	} {
		for _, what := range []string{"backup", "loss"} {
			t.Run(what+" "+phase, func(t *testing.T) {
				runRestoreHistory(t, func(h *restoreHistory) {
					_, err := h.SubmitTo(h.Master(), Change{ID: opcode.ClusterRenewCrypto, NewCA: true})
					h.must(err)
					for end := h.Now() + Limit; !isReached(h.readState(), h.Node(4)); h.Pass(defaultLatency) {
						if h.Now() > end {
							h.t.Fatal("the renewal does not reach the phase")
						}
					}
					if what == "backup" {
						h.makeBackup()
						h.play("nothing", "people")
					} else {
						head := h.readState().Head().Version
						for _, n := range h.listRegulars() {
							h.awaitMap(n, head)
						}
					}
					h.restore()
				})
			})
		}
	}
}

func runRestoreHistory(t *testing.T, scenario func(*restoreHistory)) {
	t.Helper()
	random := NewRand(t)
	recoverable(t, 5, Options{Pool: 3}, func(_ *testing.T, c *Cluster, id age.Identity) {
		h := &restoreHistory{rand: random, owner: id.(*age.X25519Identity), members: slices.Clone(c.Nodes), people: []string{"alice", "bob"}}
		h.crowd, h.keeper = newCrowd(c, h.people...), c.Hire("keeper")
		c.offer(c.Nodes...)
		h.makeBackup()
		scenario(h)
	})
}

func (h *restoreHistory) play(events ...string) {
	for _, name := range events {
		h.t.Logf("%v: %s", h.Now(), name)
		restoreEvents[name](h)
		h.awaitRest()
	}
	h.Pass(3 * time.Second) // nodes fetch the maps that they have skipped
}

func (h *restoreHistory) awaitRest() {
	h.t.Helper()
	h.Await(5*Limit, func() error { return errors.Join(h.Check(), h.checkNothingPending()) })
}

// awaitMap returns at the very moment at which a node has a map.
func (h *restoreHistory) awaitMap(n *Node, at cluster.Version) {
	for end := h.Now() + Limit; h.Now() < end; h.Pass(defaultLatency) {
		if s, err := n.Status(); err == nil && !at.Newer(s.Version) {
			return
		}
	}
	h.t.Fatalf("%s does not get map %s", n.Short(), at)
}

func (h *restoreHistory) readState() *state.State {
	h.t.Helper()
	st, err := h.State()
	h.must(err)
	return st
}

func (h *restoreHistory) makeBackup() {
	h.t.Logf("%v: backup", h.Now())
	var err error
	h.backup, err = h.Master().ClearBackup(h.owner)
	h.must(err)
	h.inBackup = h.readState().Nodes
	h.seenCAs = append(h.seenCAs, h.readState().CA.Roots()...)
}

func (h *restoreHistory) listRegulars() []*Node {
	st := h.readState()
	return slices.DeleteFunc(slices.Clone(h.members), func(n *Node) bool { return st.Node(n.ID).Flags.MasterCandidate })
}

func (h *restoreHistory) pickRegular() *Node {
	list := h.listRegulars()
	return list[h.rand.IntN(len(list))]
}

func (h *restoreHistory) replacePerson() {
	key, _, _, _, err := ssh.ParseAuthorizedKey(hostKey(h.Cluster))
	h.must(err)
	name := fmt.Sprint("person", len(h.keys))
	h.keys[name] = sshkeys.KeyOf(key)
	h.change(h.add(name))
	h.change(remove(h.people[0]))
	h.people = append(h.people[1:], name)
}

func (h *restoreHistory) addNode() {
	n := h.Machine()
	h.Join(n)
	h.decide(state.KindNodeChange, state.NodeChange{Node: n.ID, AddTags: []string{"db"}})
	h.members = append(h.members, n)
}

func (h *restoreHistory) replaceNode(n *Node) {
	h.addNode()
	h.Must(Remove(n))
	h.members = slices.DeleteFunc(h.members, func(m *Node) bool { return m == n })
	n.PowerOff()
}

// replaceRegulars leaves only regular nodes that joined after all signing keys were replaced.
func (h *restoreHistory) replaceRegulars() {
	for range 2 {
		h.Must(Change{ID: opcode.ClusterRenewCrypto, NewSigning: true})
	}
	for _, n := range h.listRegulars() {
		h.replaceNode(n)
	}
}

func (h *restoreHistory) interruptCandidate() {
	n := h.others(1)[0]
	h.Must(Offline(n, true))
	h.Must(Offline(n, false))
	for len(h.listRegulars()) < 2 {
		h.addNode()
	}
}

func (h *restoreHistory) skipMaps() {
	h.Partition(h.listRegulars()...)
	h.Must(Change{ID: opcode.ClusterRenewCrypto, NewSigning: true})
	h.Heal()
}

func (h *restoreHistory) makeManyMaps() {
	for i := range candmap.MaxRecent + 8 {
		h.Must(Change{ID: opcode.ClusterSetParams, MinRSABits: 3072 - i%2*1024})
	}
}

func (h *restoreHistory) replaceKeeper() {
	former := h.keeper
	h.keeper = h.Hire(fmt.Sprint("keeper", h.rand.Int32()))
	if h.readState().Admin(former.Name) != nil { // a restore loses those who came after its backup
		h.Fire(former)
	}
}

func (h *restoreHistory) replaceRecoveryKey() {
	made, err := pki.NewRecovery(h.readState().Cluster.UUID, []string{h.owner.Recipient().String()})
	h.must(err)
	next := candmap.Recovery{Threshold: 1, Keys: []candmap.SigningKey{candmap.SigningKey(made.Public)}}
	h.must(h.replaceRecovery(next, func(payload []byte) []candmap.Signature {
		sig, err := h.signRecovery(payload, h.owner)
		h.must(err)
		return []candmap.Signature{sig}
	}))
	h.recovery = made.Ciphertext
}

func (h *restoreHistory) restoreAndRefill() {
	h.Pass(3 * time.Second)
	h.restore()
	if len(h.readState().Recipients()) == 0 {
		h.replaceKeeper()
	}
	for len(h.listRegulars()) < 2 {
		h.addNode()
	}
}

// restore loses all candidates, restores the backup, and checks the result.
func (h *restoreHistory) restore() {
	before, survivors, witness := h.readState(), h.listRegulars(), h.pickRegular()
	lost := slices.DeleteFunc(h.members, func(n *Node) bool { return slices.Contains(survivors, n) })
	for _, n := range lost {
		n.PowerOff()
	}
	h.Pass(2 * defaultLease) // the survivors become stale
	secrets := map[*Node][]byte{}
	for _, n := range survivors {
		secrets[n], _ = os.ReadFile(n.given("token", "secret")) // an earlier restore may have lost its tag
	}
	view, err := witness.View()
	h.must(err)
	fresh := h.Machine()
	fresh.ID, h.members = cluster.NewUUID(), append(survivors, fresh)
	req := rpc.RestoreRequest{
		Cluster: view.Cluster, Node: fresh.ID, Incarnation: 1, Name: fresh.Name, SSHSetup: true,
		Backup: h.backup, Maps: append(view.Chain, view.Map), Docs: view.Docs,
	}
	h.Await(Limit, func() error {
		if _, err = fresh.Restore(req, h.owner); cluster.CodeOf(err) == cluster.CodeUnavailable {
			return err // the daemons are not ready yet
		}
		return nil
	})
	h.must(err)
	h.Await(Limit, fresh.ready)
	h.wantNothingReturned(before)
	h.Await(3*Limit, h.checkFollowing)
	h.letIn(h.members, h.people...)
	for n, secret := range secrets {
		n.wantSecret(string(secret))
		h.must(n.has("web", true))
	}
	h.finishRestore(lost)
}

func (h *restoreHistory) wantNothingReturned(before *state.State) {
	st := h.readState()
	for id, n := range st.Nodes {
		if was := before.Node(id); id != st.Master && (was == nil || was.Incarnation != n.Incarnation) {
			h.t.Errorf("%s is back", n.Name)
		}
	}
	if back := st.Access().Without(before.Access()); len(back) > 0 {
		h.t.Errorf("access is back: %v", back)
	}
	for _, der := range h.seenCAs {
		isIt := func(c []byte) bool { return bytes.Equal(c, der) }
		issuesAgain := isIt(st.CA.Cert) && !isIt(before.CA.Cert)
		if issuesAgain || slices.ContainsFunc(st.CA.Roots(), isIt) && !slices.ContainsFunc(before.CA.Roots(), isIt) {
			h.t.Error("a retired CA is back")
		}
	}
}

// checkFollowing returns nil if all members have the master's map and certificates of its CA.
func (h *restoreHistory) checkFollowing() error {
	st := h.readState()
	for _, n := range h.members {
		s, err := n.Status()
		follows := err == nil && s.Version == st.Head().Version && s.Fresh && !st.IsUnheard(n.ID)
		if !follows || !st.Node(n.ID).RenewBefore.IsZero() {
			return errors.Join(fmt.Errorf("%s holds map %s; follows: %t", n.Short(), s.Version, follows), err)
		}
	}
	if len(st.Lock.Exposed) > 0 {
		return errors.New("autolock has not renewed the keys")
	}
	return idle(st)
}

// finishRestore removes the lost nodes, and runs the commands that verify names. Then verify must be clean.
func (h *restoreHistory) finishRestore(lost []*Node) {
	for _, n := range lost {
		h.Must(Remove(n))
	}
	report, err := json.Marshal(h.Do(Change{ID: opcode.ClusterVerify}))
	h.must(err)
	wantNamed := func(command string) {
		if !bytes.Contains(report, []byte(command)) {
			h.t.Errorf("verify does not name %s: %s", command, report)
		}
	}
	if !h.readState().Grants.Held.IsZero() {
		wantNamed("--new-service-authorities --now")
		makeRenewalEvent("new_service_authorities", "now")(h)
	}
	for _, n := range h.readState().SortedNodes() {
		if !n.HeldGrants.IsZero() || n.Confirmed != nil {
			wantNamed("grants confirm")
			h.decide(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{n.UUID}})
		}
	}
	for len(h.readState().Candidates()) < 3 {
		h.Must(Candidate(h.pickRegular(), true))
	}
	h.Await(3*Limit, h.renewedAll)
	h.setSecret(fmt.Sprint(h.rand.Int())) // the lost candidates knew it
	h.awaitRest()
	h.letIn(h.members, h.people...)
	h.dismissRemovedMachines()
	h.wantCleanVerify()
}

// dismissRemovedMachines checks that remaining access names every removed machine that accepts a removed
// person, and then states that these machines are erased.
func (h *restoreHistory) dismissRemovedMachines() {
	list, st := h.readRemaining(), h.readState()
	var dismiss wire.RemainingDismiss
	for _, n := range h.Nodes {
		if st.Node(n.ID) != nil {
			continue
		}
		isListed := false
		for _, e := range list {
			if e.Node == n.Name {
				isListed, dismiss.IDs = true, append(dismiss.IDs, e.ID)
			}
		}
		for name := range h.keys {
			isRevoked := h.accepts(n, name) && !slices.Contains(h.people, name)
			if isRevoked && !isListed && h.inBackup[n.ID] != nil { // a backup knows no machine that came and went after it
				h.t.Errorf("%s accepts %s, and is not listed", n.Short(), name)
			}
		}
	}
	h.must(h.callMaster(http.MethodPost, "/2/remaining/dismiss", dismiss, new(wire.RemainingDismissed)))
}
