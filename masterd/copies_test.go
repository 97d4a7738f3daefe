package masterd

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/seal"
)

// testCopy is a candidate in TestWhereToRecover. The code under test sees only end. The oracle uses
// only the other fields, which say how the disk was made.
type testCopy struct {
	kind      string
	changes   int  // how many changes of the history it has
	maps      int  // how many of these changes made a map
	hasGrown  bool // it has led since its revert, which has added entries but no change
	mayStop   bool // it may notice that it is outdated
	isStopped bool // it has noticed that, so it answers nobody, and may refuse a recovery
	isUnsaid  bool // it has failed to say where its log ends
	end       rpc.StateCopyEnd
}

// TestWhereToRecover follows the advice from each of two and three candidates, with all kinds of disks.
// In a history, M is a change that makes a map, and t is a new join token, which makes none.
func TestWhereToRecover(t *testing.T) {
	for _, history := range []string{"MMMMM", "ttttt", "MtMtM", "tMtMt"} {
		var all []testCopy
		for _, c := range []testCopy{
			{kind: "without raft.db", mayStop: true},
			{kind: "off since before the snapshots", changes: 1},
			{kind: "older snapshot", changes: 2, mayStop: true},
			{kind: "reverted and leading since", changes: 2, mayStop: true, hasGrown: true},
			{kind: "newer snapshot", changes: 3, mayStop: true},
			{kind: "off since after the snapshots", changes: 4},
			{kind: "intact", changes: 5},
		} {
			c.maps = strings.Count(history[:c.changes], "M")
			c.end = storeAndReplay(t, history[:c.changes], c.hasGrown)

			unsaid, stopped := c, c
			unsaid.isUnsaid = true
			stopped.isStopped = true
			all = append(all, c, unsaid)
			if c.mayStop {
				all = append(all, stopped)
			}
		}

		check := func(row ...testCopy) {
			if err := checkAdvice(row); err != nil {
				t.Fatalf("history %s, candidates %+v: %v", history, row, err)
			}
		}
		for _, a := range all {
			for _, b := range all {
				check(a, b)
				for _, c := range all {
					check(a, b, c)
				}
			}
		}
	}
}

// storeAndReplay writes a history to raft's files, after the snapshot of a new cluster, and reads its end.
func storeAndReplay(t *testing.T, history string, hasGrown bool) rpc.StateCopyEnd {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	dir := t.TempDir()
	ring, err := seal.Ensure(filepath.Join(dir, "keyring"), seal.Context{Cluster: cluster.NewUUID(), Node: cluster.NewUUID(), Incarnation: 1})
	must(err)
	store, err := consensus.OpenStore(consensus.StoreConfig{Path: filepath.Join(dir, "raft.db"), Sealer: ring})
	must(err)
	defer store.Close()
	snaps, err := consensus.OpenSnapshots(consensus.SnapshotsConfig{Dir: filepath.Join(dir, "snapshots"), Keyring: ring})
	must(err)

	lab := statetest.New(t)
	first, err := state.EncodeSnapshot(lab.S)
	must(err)
	sink, err := snaps.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, nil)
	must(err)
	_, err = sink.Write(first)
	must(errors.Join(err, sink.Close()))

	for i, kind := range history {
		if kind == 'M' {
			lab.Add(i + 2)
		} else {
			lab.Do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: lab.Record(i + 2)})
		}
	}
	changed := lab.Now
	for i := 0; hasGrown && i < 20; i++ {
		lab.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{[]byte(`{"OP_ID":"OP_CLUSTER_VERIFY"}`)}, Summary: []string{"CLUSTER_VERIFY"}})
	}

	var logs []*raft.Log
	for i, data := range lab.Log[1:] {
		logs = append(logs, &raft.Log{Index: uint64(i + 2), Term: 1, Data: data})
	}
	must(store.StoreLogs(logs))

	s, at, err := consensus.Replay(store, snaps)
	must(err)
	if got := findLastChange(s, at); !got.Equal(changed) {
		t.Errorf("last change of %q: got %s, want %s", history, got, changed)
	}
	return findLogEnd(s, at)
}

// makeReport returns what one candidate of a row learns.
func makeReport(row []testCopy, self int) rpc.StateCopyReport {
	r := rpc.StateCopyReport{Own: row[self].end, IsOutdated: row[self].mayStop}
	for i, c := range row {
		p := rpc.StateCopyPeer{Name: cluster.Name(fmt.Sprint("node", i)), HasLog: !c.isStopped}
		if !c.isStopped && !c.isUnsaid {
			p.End = &c.end
		}
		if i != self {
			r.Peers = append(r.Peers, p)
		}
	}
	return r
}

var sendsTo = regexp.MustCompile(`take the recovery key to node(\d)`)

// checkAdvice follows the advice from the first candidate of a row.
func checkAdvice(row []testCopy) error {
	var visited []int
	for at := 0; !row[at].isUnsaid; { // the advice cannot be followed further
		if slices.Contains(visited, at) {
			return fmt.Errorf("the candidates %v point at each other", visited)
		}
		visited = append(visited, at)

		r := makeReport(row, at)
		refusal := r.Refuse()
		target := sendsTo.FindString(cluster.HintOf(refusal))
		if advised := sendsTo.FindString(r.Advise()); advised != target {
			return fmt.Errorf("the status says %q, and recover says %q", advised, target)
		}
		if refusal == nil {
			return checkLoss(row, at, r)
		}

		next := int(target[len(target)-1] - '0')
		saysNewer := strings.Contains(refusal.Error()+cluster.HintOf(refusal), "newer")
		isBetter := row[next].changes > row[at].changes || row[next].canPassFor(row[at])
		if saysNewer == row[next].isUnsaid || (saysNewer && !isBetter) {
			return fmt.Errorf("node%d wrongly says: %w", at, refusal)
		}
		at = next
	}
	return nil
}

// canPassFor describes the limit of the rule: within one map, a log that has grown since its revert looks
// like a log with more changes. The advice must then name the other candidate.
func (c testCopy) canPassFor(other testCopy) bool { return c.hasGrown && c.maps == other.maps }

// checkLoss returns an error if a recovery erases a better copy that the advice should have found or named.
func checkLoss(row []testCopy, at int, r rpc.StateCopyReport) error {
	for i, c := range row {
		switch {
		case c.isUnsaid:
			return fmt.Errorf("node%d recovers beside a copy of unknown age", at)
		case c.changes <= row[at].changes:
		case !c.isStopped && !row[at].canPassFor(c), !strings.Contains(r.Advise(), fmt.Sprint("node", i)):
			return fmt.Errorf("node%d erases the better copy of node%d, and says: %s", at, i, r.Advise())
		}
	}
	return nil
}
