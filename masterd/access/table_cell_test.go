package access

import (
	"maps"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// This file plays the history of one cell of the table. table_test.go judges the result.

// keyKind says whose key has lost access: that of bob, of the candidate node 3, or of the regular node 5.
type keyKind string

const (
	keyOfPerson    keyKind = "a person's key"
	keyOfColleague keyKind = "a person's replaced key, dismissed before the person leaves"
	keyOfCandidate keyKind = "a candidate's managed key"
	keyOfCluster   keyKind = "the shared key"
	keyOfMachine   keyKind = "a machine's own key"
	keyOfTwo       keyKind = "a machine's own key that is also a present administrator's"
)

func (k keyKind) isOfMachine() bool { return k == keyOfMachine || k == keyOfTwo }

// fate is what becomes of the machine that has the way in, which is node 4.
type fate string

const (
	keepsAnswering fate = "answering"
	fallsSilent    fate = "silent"
	isSetOffline   fate = "offline"
	isRemoved      fate = "removed"
	isReplaced     fate = "replaced"
)

// inquiry is what the master has asked that machine between the planting of the way and its fate.
type inquiry string

const (
	askedNothing  inquiry = "not asked"
	askedReport   inquiry = "asked for a report"
	askedKeyFiles inquiry = "asked for root's key files"
)

// sequence is the order of the loss of access, the machine's fate, and a change of master.
type sequence string

const (
	lossFate         sequence = "loss, fate"
	lossFateFailover sequence = "loss, fate, failover"
	fateLoss         sequence = "fate, loss"
	fateLossFailover sequence = "fate, loss, failover"
	fateFailoverLoss sequence = "fate, failover, loss"
)

// cell is one combination of the table.
type cell struct {
	kind     keyKind
	entrance entrance
	fate     fate
	inquiry  inquiry
	sequence sequence
}

func (c cell) beginsWithLoss() bool { return c.sequence == lossFate || c.sequence == lossFateFailover }

func (c cell) leavesCluster() bool { return c.fate == isRemoved || c.fate == isReplaced }

func listCells(kind keyKind) (cells []cell) {
	for _, e := range []entrance{managedLine, handWrittenLine, accountLine, keyCommand, rootConnection, accountConnection} {
		for _, f := range []fate{keepsAnswering, fallsSilent, isSetOffline, isRemoved, isReplaced} {
			for _, i := range []inquiry{askedNothing, askedReport, askedKeyFiles} {
				for _, s := range []sequence{lossFate, lossFateFailover, fateLoss, fateLossFailover, fateFailoverLoss} {
					cells = append(cells, cell{kind, e, f, i, s})
				}
			}
		}
	}
	return cells
}

// prepareTable returns the world with which all cells of a kind begin, and the key that loses access.
func prepareTable(t *testing.T, kind keyKind) (*world, cluster.SSHKey) {
	w := newWorld(t, cluster.FeatureLevel)
	rootKeys := map[cluster.NodeID]remaining.RootKeys{}
	for id := range w.S.Nodes {
		rootKeys[id] = remaining.RootKeys{Complete: true}
	}

	key := makeKey("bob")
	switch kind {
	case keyOfCandidate:
		key = w.S.Node(statetest.ID(3)).Keys.SSH[0]
	case keyOfCluster:
		key = makeKey("shared")
		w.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHKeyMode: new(cluster.KeyShared)}})
		w.shareKey(key)
	case keyOfMachine, keyOfTwo:
		// A node that never was a candidate loses no managed key, whose entries could hide a missing one.
		key = makeKey("machine")
		rootKeys[w.Add(5)] = remaining.RootKeys{Files: map[string]string{key.Fingerprint(): "/root/.ssh/id_ed25519"}, Complete: true}
	}
	if kind == keyOfTwo {
		w.give("machine")
	}

	w.Do(state.KindRevocationsConfirm, state.RevocationsConfirm{RootKeys: rootKeys})
	w.hear(1, 2, 3, 4)
	w.confirm()
	return w, key
}

// shareKey makes a key the only SSH key of all candidates.
func (w *world) shareKey(key cluster.SSHKey) {
	shared := state.SharedKey{Public: key, Private: cluster.NewSecret([]byte("private"))}
	w.Do(state.KindSharedKeys, state.SharedKeysChange{Keys: []state.SharedKey{shared}})

	var change state.SSHKeysChange
	for _, n := range w.S.Candidates() {
		change.Lists = append(change.Lists, state.NodeSSHKeys{Node: n.UUID, SSH: []cluster.SSHKey{key}, Lost: true})
	}
	w.Do(state.KindSSHKeys, change)
}

// history plays one cell.
type history struct {
	*model
	cell
	key       cluster.SSHKey
	target    *machine // the machine that has the way in
	answering []int    // the nodes that answer the master
	loss      Loss     // unless the key is a person's
	wasShown  bool     // an answer of the target has shown the key at its entrance
}

func newHistory(start *world, key cluster.SSHKey, c cell) *history {
	lab := *start.Lab // states are never modified, so the copy can share one
	lab.Log = nil
	m := newModel(&world{&lab, maps.Clone(start.heard)})
	return &history{model: m, cell: c, key: key, target: m.machines[4], answering: []int{1, 2, 3, 4}}
}

func (h *history) play() {
	steps := map[sequence][]func(){
		lossFate:         {h.loseAccess, h.meetFate},
		lossFateFailover: {h.loseAccess, h.meetFate, h.changeMaster},
		fateLoss:         {h.meetFate, h.loseAccess},
		fateLossFailover: {h.meetFate, h.loseAccess, h.changeMaster},
		fateFailoverLoss: {h.meetFate, h.changeMaster, h.loseAccess},
	}

	for _, step := range steps[h.sequence] {
		step()
		h.scan()
	}

	if h.kind == keyOfColleague {
		h.dismissEntries(h.selectEntries())
		h.scan()
		h.take("bob")
		h.scan()
	}
}

// scan asks all nodes that answer, and stores the result.
func (h *history) scan() {
	h.loss.Scanned = h.Now
	for _, i := range h.answering {
		h.ask(i)

		// A key command shows a key only when noded offers it.
		isVisible := h.entrance != keyCommand || h.target.lost[h.key.Fingerprint()]
		if h.machines[i] == h.target && len(h.target.planted) > 0 && isVisible {
			h.wasShown = true
		}
	}
	h.confirm()
}

func (h *history) loseAccess() {
	switch h.kind {
	case keyOfPerson:
		h.take("bob")
	case keyOfColleague:
		h.replaceKey("bob", "new")
	case keyOfMachine, keyOfTwo:
		h.loss = Loss{Node: statetest.ID(5), Name: statetest.Name(5)}
		h.Do(state.KindNodeRemove, state.NodeRemove{Node: h.loss.Node})
	default:
		h.loss = Loss{Node: statetest.ID(3), Name: statetest.Name(3)}
		h.setFlags(3, state.FlagPatch{MasterCandidate: new(false)})
	}

	if h.kind == keyOfCluster {
		h.shareKey(makeKey("next shared"))
	}
}

// meetFate plants the way in, lets the master make its inquiry, and changes the state of the machine.
func (h *history) meetFate() {
	if h.entrance != managedLine {
		h.target.planted = []plantedKey{{h.entrance, h.key}}
	}

	switch h.inquiry {
	case askedReport:
		h.scan()
	case askedKeyFiles:
		h.readKeyFiles(4, h.target.makeReport(h.Now).RootKeys)
		h.wasShown = h.entrance == handWrittenLine
	}

	h.Now = h.Now.Add(day / 24)
	switch h.fate {
	case keepsAnswering:
		return
	case isReplaced:
		h.readd(4, 9)
		h.machines[4] = newMachine()
		return
	case isSetOffline:
		h.setFlags(4, state.FlagPatch{Offline: new(true)})
	case isRemoved:
		h.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)})
	}

	h.silence(4)
	h.answering = []int{1, 2, 3}
}

// closeWay closes the way in. A member then reports again, and root dismisses any other machine.
func (h *history) closeWay() {
	h.target.planted = nil
	if h.kind == keyOfTwo {
		h.take("machine")
	}

	h.Now = h.Now.Add(day / 24)
	if !h.leavesCluster() {
		h.answering = []int{1, 2, 3, 4}
	}

	for _, m := range h.S.Revocations.Machines {
		h.Do(state.KindRemainingDismiss, state.RemainingDismiss{IDs: []string{remaining.IdentifyMachine(m.Node)}})
	}
	h.scan()
}

// describeLoss returns what the revoking command says beside the list, if it is run or repeated now.
func (h *history) describeLoss() finding.List {
	if h.kind == keyOfPerson || h.kind == keyOfColleague {
		return DescribeSearch(h.observe(), []string{"bob"})
	}
	return ProveLoss(h.observe(), h.loss).Findings
}

// selectEntries returns the entries that are about the key on node 4.
func (h *history) selectEntries() remaining.List {
	name := statetest.Name(4)
	return slices.DeleteFunc(h.list(), func(e remaining.Entry) bool {
		isOnTarget := e.Node == name || slices.Contains(e.Nodes, name)

		// The entry about Rolekey's lines for a key with two holders must not stand in for another way.
		isOtherWay := h.kind == keyOfTwo && h.entrance != managedLine && e.Node == ""
		return !isOnTarget || isOtherWay || e.Holder.Name == string(name) || !slices.Contains(e.Keys, h.key.Fingerprint())
	})
}
