package history

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// replica is a candidate's raft log, with a daemon that can be started and stopped.
type replica struct {
	t       *testing.T
	at      paths.Layout
	first   *state.State   // the state at state.GenesisIndex
	entries []state.Change // the later entries

	recorder *Recorder // nil while the daemon is stopped
	end      func()
}

// runReplica runs a scenario in virtual time, on a started replica of a new cluster at the given feature level.
func runReplica(t *testing.T, level int, scenario func(r *replica)) {
	synctest.Test(t, func(t *testing.T) {
		r := &replica{t: t, at: paths.Layout{Root: t.TempDir()}}
		r.must(os.MkdirAll(r.at.MasterdDir(), 0o700))
		r.must(os.MkdirAll(r.at.LogDir(), 0o700))
		r.found(level, 0xc1)
		r.start(state.GenesisIndex)
		defer func() { r.end() }()
		scenario(r)
	})
}

func (r *replica) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// found replaces the raft log by that of a new cluster.
func (r *replica) found(level, id int) {
	genesis := statetest.Genesis()
	genesis.FeatureLevel = level
	genesis.Cluster.UUID = statetest.ID(id)
	l := &statetest.Lab{TB: r.t, S: state.New(), Now: statetest.Epoch.Add(time.Duration(id) * time.Hour), Term: 1}
	l.Do(state.KindGenesis, genesis)
	r.first, r.entries = l.S, nil
}

func (r *replica) findLastIndex() uint64 { return uint64(len(r.entries)) + state.GenesisIndex }

func (r *replica) findState(index uint64) *state.State {
	if index == state.GenesisIndex {
		return r.first
	}
	return r.entries[index-state.GenesisIndex-1].After
}

// start starts the daemon from a snapshot with the given index, and replays the later entries.
func (r *replica) start(snapshot uint64) {
	log := audit.New(audit.Config{Path: r.at.MasterdAudit(), Daemon: "masterd"})
	r.recorder = NewRecorder(Config{Paths: r.at, Audit: log, Now: time.Now, Log: zap.NewNop()})
	stopLog := log.Start(r.t.Context(), "test")
	stopRecorder := r.recorder.Start(r.t.Context())
	r.end = func() {
		stopRecorder()
		stopLog()
	}
	r.replay(snapshot)
}

func (r *replica) replay(snapshot uint64) {
	r.recorder.NoteSnapshot(r.findState(snapshot), snapshot)
	for _, c := range r.entries[snapshot-state.GenesisIndex:] {
		r.recorder.NoteChange(c)
		synctest.Wait()
	}
}

func (r *replica) stop() {
	r.end()
	r.recorder = nil
}

// crash stops the daemon, and undoes the checkpoint of its shutdown.
func (r *replica) crash() {
	synctest.Wait()
	saved, err := os.ReadFile(locatePosition(r.at))
	r.stop()
	r.must(os.RemoveAll(locatePosition(r.at)))
	if err == nil {
		r.must(os.WriteFile(locatePosition(r.at), saved, 0o600))
	}
}

// commit appends a command to the raft log. A running daemon applies it.
func (r *replica) commit(kind string, body any) {
	r.t.Helper()
	index := r.findLastIndex() + 1
	s := r.findState(index - 1)
	meta := state.Meta{
		Time:    r.first.Cluster.Created.Add(time.Duration(index) * time.Second),
		Actor:   "user ops (RAPI)",
		Person:  "alice",
		Address: "192.0.2.7:4000",
		Reason:  "ticket 4712",
	}
	cmd, err := state.Propose(s, kind, body, meta)
	r.must(err)
	data, err := state.EncodeCommand(cmd)
	r.must(err)
	change, err := s.ApplyEntry(data, index, 1)
	r.must(err)

	r.entries = append(r.entries, change)
	if r.recorder != nil {
		r.recorder.NoteChange(change)
		synctest.Wait()
	}
}

// change commits a command that has one event.
func (r *replica) change() {
	r.commit(state.KindClusterChange, state.ClusterChange{QueueDrained: new(len(r.entries)%2 == 0)})
}

// idle commits a command that has no event.
func (r *replica) idle() { r.commit(state.KindTick, state.Tick{}) }

// readLines returns the lines with an index, from the rotated file and the present one.
func (r *replica) readLines() (list []audit.Line) {
	r.t.Helper()
	r.must(r.recorder.Flush(r.t.Context()))
	for _, suffix := range []string{".1", ""} {
		text, _ := os.ReadFile(r.at.MasterdAudit() + suffix)
		for line := range strings.Lines(string(text)) {
			var l audit.Line
			if json.Unmarshal([]byte(line), &l) == nil && l.Index != 0 {
				list = append(list, l)
			}
		}
	}
	return list
}

// want compares the lines with a summary. "4<2" is the last line of entry 4, which follows entry 2. "4" is
// another line of that entry, and "2..7" is a skip.
func (r *replica) want(summary string) {
	r.t.Helper()
	var got []string
	for _, l := range r.readLines() {
		switch {
		case l.Act == audit.ChangesSkipped:
			got = append(got, fmt.Sprintf("%s..%d", l.After["first"], l.Index))
		case l.Follows != nil:
			got = append(got, fmt.Sprintf("%d<%d", l.Index, l.Follows.Index))
		default:
			got = append(got, fmt.Sprint(l.Index))
		}
	}
	if strings.Join(got, " ") != summary {
		r.t.Fatalf("the log has %q, want %q", strings.Join(got, " "), summary)
	}
}

// breakLog makes the log's path unusable, and restarts the daemon.
func (r *replica) breakLog() (mend func()) {
	r.stop()
	path := r.at.MasterdAudit()
	kept := filepath.Join(r.at.Root, "kept")
	r.must(os.Rename(path, kept))
	r.must(os.Mkdir(path, 0o700))
	r.start(r.findLastIndex())
	return func() {
		r.must(os.Remove(path))
		r.must(os.Rename(kept, path))
	}
}

func TestLinesCarryTheCommand(t *testing.T) {
	runReplica(t, state.LevelHistory, func(r *replica) {
		r.idle()
		r.change()
		s, refused := r.findState(3), state.Result{Err: cluster.Errorf(cluster.CodeConflict, "refused")}
		r.recorder.NoteChange(state.Change{Before: s, After: s, Result: refused, Index: 4})
		r.want("1<0 3<1")

		lines := r.readLines()
		if l := lines[0]; l.Op != state.KindGenesis || *l.Follows != (audit.Link{}) || !l.Time.Equal(r.first.Cluster.Created) {
			t.Errorf("the first line is %+v, want the creation with the zero link", l)
		}

		l := lines[1]
		got := fmt.Sprint(l.Actor, "|", l.Person, "|", l.Remote, "|", l.Reason, "|", l.Epoch, "|", l.MapVersion)
		if want := "user ops (RAPI)|alice|192.0.2.7:4000|ticket 4712|1|1.1"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if !l.Time.Equal(r.entries[1].Command.Time) || !l.Follows.Time.Equal(lines[0].Time) {
			t.Errorf("the times are %s and %s, want those of the command and of its predecessor", l.Time, l.Follows.Time)
		}
	})
}

func TestHistoryBeginsWithTheLevel(t *testing.T) {
	runReplica(t, state.LevelHistory-1, func(r *replica) {
		r.change()
		r.stop()
		if _, err := os.Stat(filepath.Dir(locatePosition(r.at))); err == nil {
			t.Error("a position is saved below the level")
		}

		r.start(2)
		r.commit(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelHistory})
		r.change()
		r.crash()
		r.start(2)
		r.want("3<0 4<3")
	})
}

func TestReplayWritesNothingAgain(t *testing.T) {
	rotate := func(r *replica) { r.must(os.Rename(r.at.MasterdAudit(), r.at.MasterdAudit()+".1")) }
	for name, restart := range map[string]func(*replica){
		"clean":                 func(r *replica) { r.stop(); r.start(1) },
		"clean with a snapshot": func(r *replica) { r.stop(); r.start(5) },
		"crash":                 func(r *replica) { r.crash(); r.start(1) },
		"crash with a snapshot": func(r *replica) { r.crash(); r.start(4) },
		"crash and rotation":    func(r *replica) { r.crash(); rotate(r); r.start(1) },
		"only raft":             func(r *replica) { r.replay(1) },
		"snapshot after a checkpoint": func(r *replica) {
			r.must(r.recorder.Checkpoint(r.t.Context()))
			r.crash()
			r.start(5)
		},
		"lost position": func(r *replica) {
			r.stop()
			r.must(os.Remove(locatePosition(r.at)))
			r.start(1)
		},
		"damaged position": func(r *replica) {
			r.stop()
			r.must(os.WriteFile(locatePosition(r.at), []byte("{"), 0o600))
			r.start(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runReplica(t, state.LevelHistory, func(r *replica) {
				r.change()
				r.must(r.recorder.Checkpoint(r.t.Context()))
				r.change()
				r.change()
				r.idle()
				restart(r)
				r.change()
				r.want("1<0 2<1 3<2 4<3 6<4")
			})
		})
	}
}

func TestPositionIsSavedWithoutShutdown(t *testing.T) {
	runReplica(t, state.LevelHistory, func(r *replica) {
		wantSaved := func(index uint64) {
			t.Helper()
			synctest.Wait()
			if at, err := loadPosition(r.at); err != nil || at.Index != index {
				t.Errorf("the saved index is %d (%v), want %d", at.Index, err, index)
			}
		}

		r.change()
		wantSaved(0)
		time.Sleep(saveDelay) // why-sleep: virtual time
		wantSaved(2)
		r.change()
		r.recorder.NoteRotation()
		wantSaved(3)
	})
}

func TestPowerCutInsideACommand(t *testing.T) {
	runReplica(t, state.LevelHistory, func(r *replica) {
		var tags []string
		for i := range 200 {
			tags = append(tags, fmt.Sprintf("%0128d", i))
		}
		r.commit(state.KindClusterChange, state.ClusterChange{AddTags: tags})
		r.want("1<0 2 2 2<1")
		r.crash()

		// The log ends in the middle of the command's second line.
		r.must(os.Truncate(r.at.MasterdAudit(), audit.MaxLine*3/2))
		r.start(1)
		r.want("1<0 2 2 2<1")

		var logged []string
		for _, l := range r.readLines() {
			items, _ := parseList(l.After["tags_added"])
			logged = append(logged, items...)
		}
		if !slices.Equal(logged, tags) {
			t.Errorf("the log has %d tags, want each of %d once", len(logged), len(tags))
		}
	})
}

func TestSnapshotIsASkip(t *testing.T) {
	runReplica(t, state.LevelHistory, func(r *replica) {
		r.change()
		r.stop()
		r.change()
		r.commit(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{[]byte("{}")}, Summary: []string{"A"}})

		r.start(4)
		r.crash()
		r.start(4)
		r.change()
		r.want("1<0 2<1 2..4 5<4")

		// The node's own clock is years behind the master's.
		if got, want := r.readLines()[3].Follows.Time, r.entries[2].Command.Time; got.Before(want) {
			t.Errorf("the link has the time %s, want at least that of the last skipped change, %s", got, want)
		}
	})
}

func TestAnotherClusterBeginsAnew(t *testing.T) {
	runReplica(t, state.LevelHistory, func(r *replica) {
		r.change()
		r.change()
		r.stop()

		r.found(state.LevelHistory, 0xc2)
		r.start(1)
		r.change()
		r.crash()
		r.start(1)
		r.change()
		r.want("1<0 2<1 3<2 1<0 2<1 3<2")
	})
}

func TestUnwrittenLinesFollowAtTheNextStart(t *testing.T) {
	runReplica(t, state.LevelHistory, func(r *replica) {
		mend := r.breakLog()
		r.change()
		r.change()
		if r.recorder.Flush(r.t.Context()) == nil || r.recorder.Checkpoint(r.t.Context()) == nil {
			t.Error("a flush or a checkpoint succeeds without a log")
		}

		r.stop()
		mend()
		r.start(1)
		r.want("1<0 2<1 3<2")
	})
}

func TestOverflowIsASkip(t *testing.T) {
	runReplica(t, state.LevelHistory, func(r *replica) {
		mend := r.breakLog()
		for range 4 * maxQueued {
			r.change()
		}
		r.idle()
		if n := len(r.recorder.queue); n > maxQueued+1 {
			t.Errorf("the queue has %d items, want at most %d", n, maxQueued+1)
		}

		mend()
		r.must(r.recorder.Flush(r.t.Context()))
		r.change()

		lines := r.readLines()
		written, skip, next := lines[:len(lines)-2], lines[len(lines)-2], lines[len(lines)-1]
		for i, l := range written {
			if l.Index != uint64(i+1) || l.Follows.Index != uint64(i) {
				t.Fatalf("line %d is %+v, want an unbroken chain", i, l)
			}
		}
		if skip.After["first"] != fmt.Sprint(len(written)) || skip.Index != next.Index-1 || next.Follows.Index != skip.Index {
			t.Errorf("after %d lines, got %+v and %+v, want a skip of all other entries", len(written), skip, next)
		}
		if last := r.entries[4*maxQueued-1].Command.Time; next.Follows.Time.Before(last) {
			t.Errorf("the link has the time %s, want at least %s", next.Follows.Time, last)
		}
	})
}

func TestPanicIsASkip(t *testing.T) {
	runReplica(t, state.LevelHistory, func(r *replica) {
		r.stop()
		r.change()
		broken := *r.first
		broken.Nodes = map[cluster.NodeID]*state.Node{statetest.ID(1): nil}
		r.commit(state.KindSetVoters, state.SetVoters{Voters: []cluster.NodeID{statetest.ID(1)}})
		r.entries[1].Before = &broken
		r.change()

		r.start(1)
		r.want("1<0 2<1 2..3 4<3")
	})
}
