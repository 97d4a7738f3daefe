package status

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/ganeti"
	"rolekey/tools/internal/ganeti/rolesync"
)

// The ages at which the timer replaces the stored report.
const (
	cleanReportAge  = 5 * time.Minute
	faultyReportAge = time.Minute
)

// Upkeep is what sync does after it has copied the roles: it sets up members that lack hooks, timer or
// pins, and stores a report.
type Upkeep struct {
	Source
	Lock  func(context.Context) (unlock func(), err error)
	Store func(context.Context, []wire.GanetiFinding) error
	// Installed returns the mode for which this machine is set up.
	Installed func() cluster.GanetiMode
	RunDir    string
}

// IsDue reports whether the stored report is old, or was made before a change of nodes or roles.
// A report of a node that is not set up is always due: verify renews the report, but sets nothing up.
func (u Upkeep) IsDue(cfg ganeti.Config, v rolesync.View, now time.Time) bool {
	if slices.ContainsFunc(v.Record.Report.Findings, func(f wire.GanetiFinding) bool {
		return f.Code == wire.GanetiSetupDeficient && f.Node != "" && !f.Warning
	}) {
		return true
	}

	// The status repeats that a node was not checked, so that must not long outlast a reboot.
	needsRecheck := func(f wire.GanetiFinding) bool {
		return !f.Warning || (f.Code == wire.GanetiUnchecked && Survey{Config: cfg}.isOnline(f.Node))
	}
	limit := cleanReportAge
	if slices.ContainsFunc(v.Record.Report.Findings, needsRecheck) {
		limit = faultyReportAge
	}
	stamp, _ := atomicfile.ReadSmall(u.locateStamp())
	return now.Sub(v.Record.Report.Time).Abs() >= limit || string(stamp) != makeStamp(cfg, v)
}

func (u Upkeep) locateStamp() string { return filepath.Join(u.RunDir, "ganeti-report") }

// makeStamp returns a digest of what a report depends on, as far as it is known without a login.
func makeStamp(cfg ganeti.Config, v rolesync.View) string {
	cfg.Serial = 0
	text, _ := json.Marshal(cfg) // it has only plain types
	text = fmt.Appendln(text, v.Record.Mode, v.Record.Nodes, v.MayPromote)
	for _, m := range v.Members {
		text = fmt.Appendln(text, m.Name, m.Joined, m.Candidate, m.Offline, m.Voter)
	}
	return fmt.Sprintf("%x\n", sha256.Sum256(text))
}

// Run returns the nodes that it has set up, and what it has left open.
func (u Upkeep) Run(ctx context.Context) (setUp []cluster.Name, open []rolesync.Issue, err error) {
	u.followsSync = true
	r, err := u.Check(ctx)
	if err != nil {
		return nil, nil, err
	}
	if r.IsOutvoted() {
		return nil, nil, fmt.Errorf("most nodes do not take %s for Ganeti's master", r.Config.Master)
	}
	if setUp, open, err = u.setUpNodes(ctx, r.Survey); err == nil && len(setUp) > 0 {
		r, err = u.Check(ctx)
	}
	if err == nil {
		err = u.Store(ctx, r.ListRecords())
	}
	if err == nil {
		err = u.spreadRecord(ctx, r.Survey, nil)
	}
	if err == nil {
		err = atomicfile.Write(u.locateStamp(), []byte(makeStamp(r.Config, r.View)), atomicfile.Derived(0o600))
	}
	return setUp, open, err
}

// setUpNodes leaves the nodes alone while an adoption or a release is unfinished.
func (u Upkeep) setUpNodes(ctx context.Context, s Survey) (setUp []cluster.Name, open []rolesync.Issue, err error) {
	mode := s.View.Record.Mode
	lacking := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Facts)), func(n cluster.Name) bool { return !s.LacksSetup(n) })
	if len(lacking) == 0 || (mode == cluster.GanetiFull && s.Config.ModifySSHSetup) {
		return nil, nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, 2*inspectLimit)
	defer cancel()

	unlock, err := u.Lock(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer unlock()

	if v, err := u.Observe(ctx); err != nil || v.Record.Mode != mode || u.Installed() != mode {
		return nil, nil, err
	}

	machines := u.Connect(s.Config)
	for i, err := range task.Map(lacking, maxParallel, func(n cluster.Name) error { return setUpNode(ctx, machines[n], mode) }) {
		if err != nil {
			open = append(open, rolesync.Issue{Node: lacking[i], Text: fmt.Sprintf("%s is not set up: %s", lacking[i], rolesync.Describe(err))})
		} else {
			setUp = append(setUp, lacking[i])
		}
	}

	return setUp, open, nil
}

func setUpNode(ctx context.Context, m ganeti.Machine, mode cluster.GanetiMode) error {
	if mode == cluster.GanetiFull {
		if err := m.PinHostKeys(ctx); err != nil {
			return err
		}
	}
	return m.Install(ctx, mode)
}
