package vcluster

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

// sweepVariable selects cases of the sweep: a part such as "1/4", or the names of cases. Kinds of faults
// may follow a part, as in "1/2 full power", to select the cases that have one of them.
const sweepVariable = "ROLEKEY_SWEEP"

// sweepSample is what CI runs: cases that have failed once, and one of each operation.
var sweepSample = []string{
	"promote/blackout/15ms",
	"promote-second/dead-voter/23ms",
	"promote-third/crash-subject/3ms",
	"demote-spare/blackout/5ms",
	"demote-of-3/blackout/12ms",
	"demote-of-3/dead-voter/12ms",
	"demote-of-4/dead-master/20ms",
	"demote-of-4/dead-voter/12ms",
	"demote-of-4/full-master+blackout/23ms",
	"demote-of-5/dead-voter/28ms",
	"failover-of-2/blackout/7ms",
	"failover/dead-subject/7ms",
	"join/power-subject/22ms",
	"certificates/dead-master/14ms",
	"ca/cut-voter+blackout+dead-master/2ms",
	"ca/full-master+blackout/40ms",
	"ca-of-1/blackout/25ms",
	"ssh/crash-master/10ms",
	"signing/full-master/5ms",
	"signing-locked/blackout/13ms",
	"renew-all/failover/60ms",
	"offline/crash-master/19ms",
	"online/partition-master/13ms",
	"drain/dead-voter/1.053s",
	"pool/dead-master/1.05s",
	"remove/restart-master/21ms",
	"rename/blackout/14ms",
	"address/full-voter/5ms",
	"readd/blackout/12ms",
	"offline-of-4/dead-voter/12ms",
	"drain-of-4/dead-master/20ms",
	"remove-of-4/dead-voter/20ms",
	"remove-of-4/full-voter+dead-master/14ms",
}

// singleVoterLimit excuses a case in which a voter breaks for good while the cluster has only one voter, or
// moves between one and three. Status must name that voter.
const singleVoterLimit = `docs/limits.rst, "Outages"`

// TestG11Sweep causes a fault at each moment at which an operation has changed a disk, each in a new
// cluster. It demands G11 while the fault lasts, and of a temporary fault also G7: the operation
// completes, at the latest when it is repeated.
func TestG11Sweep(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := &sweep{seed: NewRand(t).Uint64(), recorded: map[string]recording{}}
	names := strings.Fields(os.Getenv(sweepVariable))
	var part, parts int
	if _, err := fmt.Sscanf(os.Getenv(sweepVariable), "%d/%d", &part, &parts); err == nil {
		names = selectByFault(t, w.listCases(t, part, parts), names[1:])
	} else if len(names) == 0 {
		names = sweepSample
	}
	t.Logf("running %d cases", len(names))
	failed := 0
	for _, name := range names {
		if !t.Run(name, func(t *testing.T) { w.runCase(t, name) }) {
			failed++
		}
	}
	t.Logf("%d cases: %d held, %d excused, %d failed", len(names), len(names)-w.excused-failed, w.excused, failed)
}

type sweep struct {
	seed     uint64
	recorded map[string]recording // by operation
	excused  int
}

// recording describes an operation without faults.
type recording struct {
	moments []time.Duration       // at which a disk has changed
	single  []time.Duration       // those of them at which the cluster had one voter
	voters  map[cluster.Name]bool // the nodes that had a vote at any time
}

// listCases returns the names of the cases of a part, as OPERATION/FAULT/MOMENT. A part has whole operations.
func (w *sweep) listCases(t *testing.T, part, parts int) (names []string) {
	for i, op := range listSweptOps() {
		if i%parts != part-1 {
			continue
		}
		turn := int(w.seed%1000) + i
		for _, at := range w.record(t, op).moments {
			faults := slices.Clone(constantFaults)
			for _, list := range rotatingFaults {
				faults = append(faults, list[turn%len(list)])
			}
			turn++
			for _, fault := range faults {
				last := fault[strings.LastIndex(fault, "+")+1:]
				losesOnlyVoter := op.pool < 3 && slices.Contains([]string{"dead-master", "cut-master", "full-master"}, last)
				if !losesOnlyVoter {
					names = append(names, fmt.Sprint(op.name, "/", fault, "/", at))
				}
			}
		}
	}
	return names
}

// selectByFault returns the cases with an event of one of the kinds, or all cases if no kind is given.
func selectByFault(t *testing.T, names, kinds []string) []string {
	hasKind := func(name, kind string) bool {
		events := strings.Split(strings.Split(name, "/")[1], "+")
		return slices.ContainsFunc(events, func(event string) bool { return strings.HasPrefix(event+"-", kind+"-") })
	}

	for _, kind := range kinds {
		if !slices.ContainsFunc(names, func(name string) bool { return hasKind(name, kind) }) {
			t.Fatalf("%s: no case of this part has the fault %q", sweepVariable, kind)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return len(kinds) > 0 && !slices.ContainsFunc(kinds, func(kind string) bool { return hasKind(name, kind) })
	})
}

// sweepRun is an operation that has begun.
type sweepRun struct {
	*trial
	sweptPlan
	job      int64 // the number that its job gets
	answered atomic.Bool
}

func (w *sweep) beginOp(t *testing.T, op sweptOp, scenario func(*sweepRun)) {
	runTrial(t, w.seed, op.nodes, Options{Pool: op.pool, SmallDisks: true}, func(s *trial) {
		if op.locks {
			s.alice = s.Hire("alice")
			s.Lock(true)
			s.Pass(8 * time.Second)
		}
		r := &sweepRun{trial: s, sweptPlan: op.plan(s)}
		r.subject, r.job = cmp.Or(r.subject, s.Node(2)), s.nextJob()
		s.SyncDisks()
		master := s.Node(1).Masterd()
		go func() { // the answer may be lost
			defer r.answered.Store(true)
			if r.call != nil {
				_ = r.call()
			} else {
				_, _ = s.submit(master, r.change)
			}
		}()
		scenario(r)
		s.CheckForks()
	})
}

func (w *sweep) record(t *testing.T, op sweptOp) recording {
	rec, ok := w.recorded[op.name]
	if ok {
		return rec
	}
	rec.voters = map[cluster.Name]bool{}
	w.beginOp(t, op, func(r *sweepRun) {
		var writes atomic.Int64
		for _, n := range r.Nodes {
			n.disk.Store(new(func() error { writes.Add(1); return nil }))
		}
		began, last := r.Now(), r.hashFolders()
		for quiet := 1; quiet%100 > 0 || !r.answered.Load() || r.Check() != nil; quiet++ {
			r.noteVoters(rec.voters)
			r.Pass(defaultLatency)
			if now := r.hashFolders() + writes.Load(); now != last {
				rec.moments, last, quiet = append(rec.moments, r.Now()-began), now, 0
				if st, err := r.Node(1).Masterd().State(); op.pool < 3 && err != nil || err == nil && len(st.Voters()) == 1 {
					rec.single = append(rec.single, r.Now()-began)
				}
			}
			if r.Now()-began > Limit {
				r.t.Fatalf("%s does not end: %v", op.name, r.Check())
			}
		}
	})
	if op.pool > 3 && len(rec.single) > 0 {
		t.Errorf("%s leaves one voter, although there are spare candidates", op.name)
	}
	w.recorded[op.name] = rec
	return rec
}

func (r *sweepRun) noteVoters(voters map[cluster.Name]bool) {
	if st, err := r.State(); err == nil {
		for _, c := range st.HeadMap().Candidates {
			voters[c.Name] = voters[c.Name] || c.Voter
		}
	}
}

// hashFolders changes when a node replaces a file with its keys or maps.
func (r *sweepRun) hashFolders() (sum int64) {
	for _, n := range r.Nodes {
		for _, dir := range []string{n.at.NodeDir(), n.at.MasterdDir(), n.at.MapDir(), filepath.Dir(n.at.SSHKey())} {
			if info, err := os.Stat(dir); err == nil {
				sum = sum*31 + info.ModTime().UnixNano()
			}
		}
	}
	return sum
}

// hasSingleVoter reports whether a fault meets singleVoterLimit. Raft changes some messages earlier than
// the master's state, and the nodes learn of it some messages later.
func (rec recording) hasSingleVoter(at time.Duration) bool {
	margin := 10 * defaultLatency
	return len(rec.single) > 0 && at >= rec.single[0]-margin && at <= rec.single[len(rec.single)-1]+margin
}

func (w *sweep) runCase(t *testing.T, name string) {
	parts, ops := strings.Split(name, "/"), listSweptOps()
	i := slices.IndexFunc(ops, func(op sweptOp) bool { return op.name == parts[0] })
	at, err := time.ParseDuration(parts[len(parts)-1])
	if err != nil || i < 0 || len(parts) != 3 {
		t.Fatalf("%s: want PART/PARTS, or cases as OPERATION/FAULT/MOMENT", sweepVariable)
	}
	var stalled, unnamed error
	var broken cluster.Name
	w.beginOp(t, ops[i], func(r *sweepRun) {
		r.Pass(at)
		mend := r.inflict(parts[1])
		if len(r.broken) == 0 {
			r.demandCompletion(!strings.Contains(parts[1], "+"))
			r.must(r.demandRemoval())
		} else if stalled = r.demandProgress(); stalled != nil {
			broken = r.broken[0].Name
			unnamed = r.checkStatusNames(broken)
			if unnamed != nil || !w.recorded[ops[i].name].hasSingleVoter(at) {
				r.t.Log(r.Log())
			}
			r.lacksCandidate = true
			mend() // even then the cluster must work when the node is back
			r.must(r.demandRemoval())
		}
		r.must(r.poll(2*time.Minute, r.checkCluster))
		r.must(r.poll(2*time.Minute, r.checkVerify))
	})
	switch {
	case stalled == nil || t.Failed():
	case !w.record(t, ops[i]).hasSingleVoter(at) || !w.record(t, ops[i]).voters[broken]:
		t.Error(stalled)
	case unnamed != nil:
		t.Errorf("%v; %v", stalled, unnamed)
	default:
		w.excused++
		t.Logf("excused by %s", singleVoterLimit)
	}
}

// checkStatusNames returns nil if status on another node lists this one as a voter with a fault.
func (r *sweepRun) checkStatusNames(broken cluster.Name) error {
	named := regexp.MustCompile("The voters: .*" + regexp.QuoteMeta(string(broken)) + ": (does not answer|cannot store)")
	return r.poll(time.Minute, func() error {
		var got []byte
		for _, n := range r.Up() {
			if n.Name != broken {
				text, _ := n.Ask("/2/status") // a refusal is expected
				got = append(got, text...)
			}
		}
		if !named.Match(got) {
			return fmt.Errorf("status: got %s, want %q", got, named)
		}
		return nil
	})
}

// inflict causes the events of a fault one after the other. Only the last one may last, and then mend ends it.
func (r *sweepRun) inflict(fault string) (mend func()) {
	nodes := map[string]*Node{"master": r.Node(1), "subject": r.subject, "voter": r.Node(min(3, len(r.Nodes)))}
	if nodes["voter"] == r.subject {
		nodes["voter"] = r.Node(2)
	}
	events := strings.Split(fault, "+")
	mend = func() {}
	for i, event := range events {
		kind, who, _ := strings.Cut(event, "-")
		n := nodes[who]
		switch kind {
		case "cut", "full":
			if mend = r.Heal; kind == "cut" {
				r.Partition(n)
			} else {
				mend = n.Full()
			}
			if i == len(events)-1 {
				r.broken = []*Node{n}
			} else {
				r.Pass(20 * time.Second)
			}
		case "blackout":
			r.CutPower(r.Up()...)
			mend()
			mend = func() {}
		case "dead":
			if n.Up() {
				n.PowerOff()
			}
			mend()
			r.Partition(n)
			r.broken, mend = []*Node{n}, func() { r.Heal(); n.Start() }
		case "failover":
			_, _ = nodes["voter"].failover("") // it is refused while that node has no vote
		case "pause":
			pause(r.Cluster, n)
		default:
			disturbances[kind](r.Cluster, n)
		}
	}
	for _, n := range r.Nodes {
		if !n.Up() && !slices.Contains(r.broken, n) {
			n.Start()
		}
	}
	return mend
}

// demandProgress demands G11: the removal of a person, and the demotion of the broken node.
func (r *sweepRun) demandProgress() error {
	if err := r.demandRemoval(); err != nil {
		return err
	}
	st, err := r.State()
	if err != nil {
		return err
	}
	r.learnSubject(st)
	n := r.broken[0]
	if st.Node(n.ID) == nil {
		return nil
	}
	offline := Offline(n, true)
	offline.Node = n.ID.String()
	_, err = r.runChange(offline)
	return err
}

// checkCluster is Check. First it repeats a join that the fault has interrupted.
func (r *sweepRun) checkCluster() error {
	st, err := r.State()
	if err != nil {
		return err
	}
	if r.learnSubject(st); r.call != nil && st.Node(r.subject.ID) != nil && !slices.Contains(r.broken, r.subject) {
		err = r.check(st)
	}
	return cmp.Or(err, r.Check())
}

// learnSubject notes the UUID of a node that has joined.
func (r *sweepRun) learnSubject(st *state.State) {
	if n := st.NodeByName(r.subject.Name); n != nil {
		r.subject.ID = n.UUID
	}
}

// demandCompletion demands G7. It repeats a job that was lost or has failed.
func (r *sweepRun) demandCompletion(isSingleFault bool) {
	r.must(r.poll(time.Minute, func() error { _, err := r.State(); return err }))
	r.must(r.poll(2*time.Minute, r.checkCluster))
	st, err := r.State()
	r.must(err)
	j := st.Jobs[r.job]
	isStored := j != nil && j.Actor == "test"
	if r.call == nil && (!isStored || j.Status != state.JobSuccess) {
		if isStored && r.mustSucceed && isSingleFault {
			r.t.Errorf("the job is %s: %s", j.Status, j.Error)
		}
		r.again("the operation", r.change)
	}
	r.must(r.poll(5*time.Minute, func() error {
		st, err := r.State()
		if err != nil {
			return err
		}
		r.learnSubject(st)
		return r.check(st)
	}))
}
