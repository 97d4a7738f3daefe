package history

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

// maxQueued is the number of items that may wait for the Recorder. It limits the states that are kept in memory
// while the log cannot be written. Further entries are skipped.
const maxQueued = 1024

// raftLog identifies the raft log of one epoch.
type raftLog struct {
	Cluster cluster.UUID   `json:"cluster"`
	Epoch   uint64         `json:"epoch"`
	Map     cluster.Digest `json:"first_map"` // see state.State.IdentifyEpoch
}

func identifyLog(s *state.State) raftLog {
	return raftLog{Cluster: s.Cluster.UUID, Epoch: s.Head().Version.Epoch, Map: s.IdentifyEpoch()}
}

// itemKind says what an item stands for.
type itemKind int

const (
	kindQuiet   itemKind = iota // entries that have no events
	kindCommand                 // one entry that may have events
	kindMissed                  // entries whose commands are not available
)

// item stands for the entries after the previous item, up to index.
type item struct {
	kind  itemKind
	log   raftLog
	index uint64
	time  time.Time // the time of the command; for kindMissed, a time that no command exceeds

	// The following fields are set only for kindCommand.
	commit  ops.Commit
	caller  audit.Caller
	version cluster.Version // the newest map after the command
	isFirst bool            // the command is the first that all candidates log
}

// NoteChange implements consensus.Observer.
func (r *Recorder) NoteChange(c state.Change) {
	if c.After.FeatureLevel < state.LevelHistory {
		return
	}

	it := item{log: identifyLog(c.After), index: c.Index}
	commit := ops.Commit{Before: c.Before, After: c.After, Kind: c.Command.Kind, Body: c.DescribeBody(), Result: c.Result}
	if c.Result.Err == nil && mayHaveEvents(commit) {
		cmd := c.Command
		it.kind = kindCommand
		it.time = cmd.Time
		it.commit = commit
		it.caller = audit.Caller{Actor: cmd.Actor, Person: cmd.Person, Remote: cmd.Address, RequestID: cmd.RequestID, Reason: cmd.Reason}
		it.version = c.After.Head().Version
		it.isFirst = c.Before.FeatureLevel < state.LevelHistory
	}
	r.enqueue(it)
}

// NoteSnapshot implements consensus.Observer.
func (r *Recorder) NoteSnapshot(s *state.State, index uint64) {
	if s.FeatureLevel < state.LevelHistory {
		return
	}

	if index > state.GenesisIndex {
		r.enqueue(item{kind: kindMissed, log: identifyLog(s), index: index, time: r.findLatestTime(s)})
		return
	}

	// The command that creates a cluster is in no raft log. Its result is the first snapshot.
	r.enqueue(item{
		kind:    kindCommand,
		log:     identifyLog(s),
		index:   index,
		time:    s.Cluster.Created,
		commit:  ops.Commit{Before: state.New(), After: s, Kind: state.KindGenesis},
		caller:  audit.Caller{Actor: state.GenesisActor},
		version: s.Head().Version,
		isFirst: true,
	})
}

// findLatestTime returns a time that is not earlier than any command that has led to s. That is the present,
// unless s shows that the master's clock is ahead of this node's.
func (r *Recorder) findLatestTime(s *state.State) time.Time {
	latest := cluster.PickLater(r.cfg.Now(), s.Cluster.Created)
	if m := s.HeadMap(); m != nil {
		latest = cluster.PickLater(latest, m.Issued)
	}
	for _, j := range s.Jobs {
		latest = cluster.PickLater(latest, cluster.PickLater(j.Received, j.End))
	}
	return latest.UTC().Round(0)
}

// enqueue adds an item to the queue, and never waits. It wakes the Recorder only if there may be something to write.
func (r *Recorder) enqueue(it item) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if it.kind == kindCommand && len(r.queue) >= maxQueued {
		it = item{kind: kindMissed, log: it.log, index: it.index, time: it.time}
	}

	if n := len(r.queue); n > 0 && r.mayMerge(r.queue[n-1], it) {
		last := &r.queue[n-1]
		last.index = max(last.index, it.index)
		last.time = cluster.PickLater(last.time, it.time)
	} else {
		r.queue = append(r.queue, it)
		r.queued++
	}

	if it.kind != kindQuiet {
		task.Poke(r.wake)
	}
}

// mayMerge reports whether the last item of the queue can also stand for the next item. r.mu must be held.
func (r *Recorder) mayMerge(last, next item) bool {
	if last.log != next.log || last.kind == kindCommand {
		return false
	}
	extendsOverflow := last.kind == kindMissed && len(r.queue) > maxQueued && next.kind != kindCommand
	return extendsOverflow || (last.kind == kindQuiet && next.kind == kindQuiet)
}

// dequeue removes the oldest item from the queue. ok is false if the queue is empty.
func (r *Recorder) dequeue() (it item, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) == 0 {
		return item{}, false
	}

	it = r.queue[0]
	r.queue[0] = item{} // releases the states
	r.queue = r.queue[1:]
	return it, true
}
