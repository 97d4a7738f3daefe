package vcluster

import (
	"crypto/tls"
	"encoding/json"
	"slices"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// pastRenewal is a step after which the nodes' certificates are due for renewal.
const pastRenewal = 3*year + 73*day

// beginEpisode adds the people whom the episode may remove, and a guest whose access ends during it.
func (h *clockHistory) beginEpisode() {
	h.note("new episode; the master is %s", h.Master().Short())
	h.clockEpisode = clockEpisode{
		wasWrong: map[*Node]bool{}, lostCount: map[*Node]bool{},
		guestValid: map[*Node]time.Time{}, guestUntil: time.Now().Add(h.lease).Truncate(time.Second),
	}
	st, err := h.State()
	h.must(err)
	for _, name := range []string{"guest", "alice", "bob", "carol"} {
		isNew := st.HeadMap().Person(name) == nil
		if !isNew && name != "guest" {
			continue
		}
		key, _, _, _, err := ssh.ParseAuthorizedKey(hostKey(h.Cluster))
		h.must(err)
		h.keys[name] = sshkeys.KeyOf(key)
		r := h.add(name)
		if r.New = isNew; name == "guest" {
			r.Until = &h.guestUntil
		}
		h.change(r)
	}
	for _, n := range h.Nodes {
		if !slices.Contains(st.Node(n.ID).Tags, "db") {
			h.Cluster.change(state.KindNodeChange, state.NodeChange{Node: n.ID, AddTags: []string{"db"}})
		}
	}
}

// pickNode returns any node, but often the master.
func (h *clockHistory) pickNode() *Node {
	n, wantsMaster := pickOne(h.dice, h.Nodes...), h.dice.IntN(4) == 0
	if m, err := h.one(); wantsMaster && err == nil {
		return m
	}
	return n
}

// breakClocks makes one clock wrong, or several.
func (h *clockHistory) breakClocks() {
	pickOne(h.dice, h.bootWithOldDate, h.stepOneClock, h.stepVoters, h.stepAllClocks, h.spreadVoters, h.startDrift, h.pauseNode)()
}

func (h *clockHistory) setClock(n *Node, offset time.Duration) {
	h.note("%s: the clock is set to %v from the true time", n.Short(), offset)
	n.StepClock(offset - n.ClockOffset())
}

func (h *clockHistory) bootWithOldDate() {
	n := h.pickNode()
	h.rebootNodes(func() { h.setClock(n, pickOne(h.dice, -45*day, -10*year, time.Until(time.Unix(0, 0)))) }, n)
}

func (h *clockHistory) stepOneClock() {
	by := pickOne(h.dice, h.lease/2, 2*h.lease, time.Hour, 45*day, pastRenewal)
	h.setClock(h.pickNode(), pickOne(h.dice, by, -by))
}

// stepVoters imitates a wrong time server that only the voters follow.
func (h *clockHistory) stepVoters() {
	by := pickOne(h.dice, -10*year, -45*day, -2*h.lease, 2*h.lease, day, pastRenewal)
	for _, n := range h.listCurrentVoters() {
		h.setClock(n, by)
	}
}

func (h *clockHistory) stepAllClocks() {
	by := pickOne(h.dice, -45*day, h.allowance*3/2, 8*time.Hour, year, pastRenewal)
	for _, n := range h.Nodes {
		h.setClock(n, by)
	}
}

// spreadVoters sets the voters' clocks apart: all within the allowance, or no two of them.
func (h *clockHistory) spreadVoters() {
	gap, first := pickOne(h.dice, h.allowance*45/100, 2*h.allowance), h.dice.IntN(3)
	for i, n := range h.listCurrentVoters() {
		h.setClock(n, gap*time.Duration((first+i)%3-1))
	}
}

// startDrift uses rates at which a clock gains or loses in a minute what a real one does in weeks.
func (h *clockHistory) startDrift() {
	n, rate := h.pickNode(), pickOne(h.dice, -0.3, -0.05, 0.05, 0.3, 0.8)
	h.note("%s: both clocks drift by %v s a second", n.Short(), rate)
	h.lostCount[n] = h.lostCount[n] || rate < 0
	n.SetDrift(rate)
	h.watchFor(h.lease)
}

func (h *clockHistory) pauseNode() {
	n, length := h.pickNode(), pickOne(h.dice, h.lease/2, h.lease*3/2)
	h.note("%s is paused for %v", n.Short(), length)
	h.lostCount[n] = true
	resume := n.Pause()
	h.watchFor(length)
	resume()
	if h.tossCoin() {
		h.watchFor(h.lease / 2)
		h.note("%s: both clocks catch up", n.Short())
		n.SlewClocks(length)
	}
}

// playEvent causes a fault or gives a command. The command may fail; only the invariants must hold.
func (h *clockHistory) playEvent() {
	pickOne(h.dice,
		h.breakClocks, h.breakClocks, h.correctClocks, h.restartNode, h.rebootAll, h.partitionNodes,
		h.delayNews, h.replayNews, h.changeRole, h.removePerson, h.revokeGrant, h.renewCertificates,
	)()
	h.watchFor(pickOne(h.dice, 0, h.lease/8, h.lease/2))
}

func (h *clockHistory) restartNode() {
	n := h.pickNode()
	h.note("%s restarts its daemons", n.Short())
	h.lostCount[n] = true
	n.Restart()
}

func (h *clockHistory) rebootAll() { h.rebootNodes(func() {}, h.Nodes...) }

func (h *clockHistory) rebootNodes(whileOff func(), nodes ...*Node) {
	h.note("reboot of %s", listShortNames(nodes))
	for _, n := range nodes {
		h.lostCount[n] = true
		n.Crash()
		n.loseMemory()
	}
	whileOff()
	for _, n := range nodes {
		n.Start()
	}
}

func listShortNames(nodes []*Node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.Short())
	}
	return names
}

func (h *clockHistory) partitionNodes() {
	nodes := []*Node{h.pickNode(), h.pickNode()}[:1+h.dice.IntN(2)]
	h.note("%s cut off", listShortNames(nodes))
	h.Partition(nodes...)
}

// delayNews cuts a node off, perhaps sets its clock back, and gives it what it has missed, too late.
func (h *clockHistory) delayNews() {
	n, missed := h.pickNode(), len(h.recorded)
	h.note("%s is cut off, and gets maps and beacons late", n.Short())
	h.Partition(n)
	if h.tossCoin() {
		h.setClock(n, -time.Hour)
	}
	h.watchFor(h.lease * 3 / 2)
	for _, s := range h.recorded[missed:min(missed+2, len(h.recorded))] {
		h.deliverRecorded(n, s)
		h.watchFor(h.lease / 2)
	}
}

// replayNews gives each node a map and a beacon from any time of the history, and the latest ones.
func (h *clockHistory) replayNews() {
	h.note("maps and beacons are replayed")
	for _, n := range h.Nodes {
		h.deliverRecorded(n, pickOne(h.dice, h.recorded...))
		h.deliverRecorded(n, h.recorded[len(h.recorded)-1])
	}
}

// deliverRecorded calls from the node's own address, which no partition blocks. The node may refuse.
func (h *clockHistory) deliverRecorded(n *Node, s clockSample) {
	stranger := n.thief(&tls.Certificate{})
	_ = stranger.Call(n, rpc.Noded, rpc.MethodMapPut, "", rpc.MapDelivery{Maps: []candmap.Envelope{s.view.Map}}, nil)
	if s.view.Beacon != nil {
		_ = stranger.Call(n, rpc.Noded, rpc.MethodBeaconPut, "", *s.view.Beacon, nil)
	}
}

// tryOnMaster gives a command if there is a master, and reports whether it was accepted.
func (h *clockHistory) tryOnMaster(what string, command func(master *Node) error) bool {
	m, err := h.one()
	if err != nil {
		h.note("%s: no master", what)
		return false
	}
	h.watchDuring(func() { err = command(m) })
	h.note("%s, on %s: error %v", what, m.Short(), err)
	return err == nil
}

// watchDuring checks the invariants while a call blocks.
func (h *clockHistory) watchDuring(call func()) {
	done := make(chan struct{}, 1)
	go func() {
		call()
		done <- struct{}{}
	}()
	for len(done) == 0 {
		h.watchFor(sampleEvery)
	}
	<-done
}

func (h *clockHistory) tryChange(what string, ch Change) {
	h.tryOnMaster(what, func(m *Node) error {
		_, err := h.SubmitTo(m, ch)
		return err
	})
}

func (h *clockHistory) changeRole() {
	if n := pickOne(h.dice, h.Nodes[1:]...); entryOf(h.findNewestMap(), n.ID) == nil {
		h.tryChange("promote "+n.Short(), Candidate(n, true))
	} else {
		h.tryChange("demote "+n.Short(), Candidate(n, false))
	}
}

func (h *clockHistory) renewCertificates() {
	h.renewalOrdered = true
	h.tryChange("renew the nodes' certificates", Change{ID: opcode.ClusterRenewCrypto, NewCerts: true})
}

func (h *clockHistory) removePerson() {
	h.tryOnMaster("remove alice", func(m *Node) error {
		_, err := h.submitOp(m, opcode.ClusterAdmin, remove("alice"))
		return err
	})
}

func (h *clockHistory) submitOp(n *Node, id string, request any) (job int64, err error) {
	op, err := opcode.New(id, "", request)
	if err != nil {
		return 0, err
	}
	return n.Masterd().Submit(h.t.Context(), []json.RawMessage{op.Body}, []string{op.Summary}, "test", rpc.NewRequestID())
}

// revokeGrant takes the grant db from a node, and so revokes all certificates that it ever had for it.
func (h *clockHistory) revokeGrant() {
	n := pickOne(h.dice, h.Nodes...)
	if h.tryOnMaster("revoke the grant of "+n.Short(), func(m *Node) error {
		return m.Masterd().Change(h.t.Context(), state.KindNodeChange, state.NodeChange{Node: n.ID, DelTags: []string{"db"}}, "test", rpc.NewRequestID())
	}) {
		h.revoked, h.granted[n] = append(h.revoked, h.granted[n]...), nil
	}
}

// endOtherFaults leaves only wrong clocks.
func (h *clockHistory) endOtherFaults() {
	h.Heal()
	var offsets []time.Duration
	for _, n := range h.Nodes {
		n.SetDrift(0)
		offsets = append(offsets, n.ClockOffset().Round(time.Millisecond))
	}
	h.note("partitions and drift end; the clocks are off by %v", offsets)
}

// correctClocks sets all clocks right: at once, one after the other, or while the machines are off.
func (h *clockHistory) correctClocks() {
	correct := func(pause time.Duration) {
		for _, i := range h.dice.Perm(len(h.Nodes)) {
			if n := h.Nodes[i]; n.ClockOffset() != 0 {
				h.watchFor(pause)
				n.SetDrift(0)
				h.setClock(n, 0)
			}
		}
	}
	if h.dice.IntN(4) == 0 {
		h.rebootNodes(func() { correct(0) }, h.Nodes...)
	} else {
		correct(pickOne(h.dice, 0, 3*time.Second))
	}
}
