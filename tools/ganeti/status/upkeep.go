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
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/rolesync"
)

// The periodic sync replaces the stored report of the comparison with Ganeti when it reaches one of
// these ages. The shorter age applies if the report contains errors or unchecked online nodes.
const (
	cleanReportAge  = 5 * time.Minute
	faultyReportAge = time.Minute
)

// Upkeep performs the maintenance that follows a sync of the roles. It sets up nodes that lack the
// Ganeti hooks, the sync timer or pinned host keys, and stores a new report of the comparison with
// Ganeti.
type Upkeep struct {
	Source
	Lock  func(context.Context) (unlock func(), err error)
	Store func(context.Context, []wire.GanetiFinding) error
	// Installed returns the adoption mode for which this machine's hooks and timer are installed.
	Installed func() cluster.GanetiMode
	RunDir    string
}

// IsDue reports whether Run should be called, because the stored report is old or predates a change of
// nodes or roles. It also returns true if the report, however recent, lists a node that is not set up:
// the verify command renews the report but does not set up nodes.
func (u Upkeep) IsDue(cfg ganeti.Config, v rolesync.View, now time.Time) bool {
	if slices.ContainsFunc(v.Record.Report.Findings, func(f wire.GanetiFinding) bool {
		return f.Code == wire.GanetiSetupDeficient && f.Node != "" && !f.Warning
	}) {
		return true
	}

	// Renew the report sooner if it has an error or an unchecked online node. "rolekey cluster status"
	// shows the stored report, and should not call a node unchecked long after it has rebooted.
	needsRecheck := func(f wire.GanetiFinding) bool {
		return !f.Warning || (f.Code == wire.GanetiUnchecked && Snapshot{Config: cfg}.isOnline(f.Node))
	}
	limit := cleanReportAge
	if slices.ContainsFunc(v.Record.Report.Findings, needsRecheck) {
		limit = faultyReportAge
	}
	fingerprint, _ := atomicfile.ReadSmall(u.locateFingerprint())
	return now.Sub(v.Record.Report.Time).Abs() >= limit || string(fingerprint) != makeFingerprint(cfg, v)
}

func (u Upkeep) locateFingerprint() string { return filepath.Join(u.RunDir, "ganeti-report") }

// makeFingerprint returns a digest of the state of Ganeti and Rolekey that a report depends on, as far as it
// is known without logging in to the nodes. IsDue uses the digest to detect changes.
func makeFingerprint(cfg ganeti.Config, v rolesync.View) string {
	cfg.Serial = 0
	text, _ := json.Marshal(cfg) // cannot fail: cfg has only plain fields
	text = fmt.Appendln(text, v.Record.Mode, v.Record.Nodes, v.MayPromote)
	for _, m := range v.Members {
		text = fmt.Appendln(text, m.Name, m.Joined, m.Candidate, m.Offline, m.Voter)
	}
	return fmt.Sprintf("%x\n", sha256.Sum256(text))
}

// Run compares Rolekey with Ganeti, sets up the nodes that need it, and stores the report. It returns
// the nodes that it has set up, and an issue for each node on which the setup failed.
func (u Upkeep) Run(ctx context.Context) (setUp []cluster.Name, open []rolesync.Issue, err error) {
	u.followsSync = true
	r, err := u.Check(ctx)
	if err != nil {
		return nil, nil, err
	}
	if r.IsOutvoted() {
		return nil, nil, fmt.Errorf("most nodes do not take %s for Ganeti's master", r.Config.Master)
	}

	if setUp, open, err = u.setUpNodes(ctx, r.Snapshot); err == nil && len(setUp) > 0 {
		r, err = u.Check(ctx)
	}

	if err == nil {
		err = u.Store(ctx, r.ListRecords())
	}
	if err == nil {
		err = u.distributeRecord(ctx, r.Snapshot, nil)
	}
	if err == nil {
		err = atomicfile.Write(u.locateFingerprint(), []byte(makeFingerprint(r.Config, r.View)), atomicfile.Derived(0o600))
	}
	return setUp, open, err
}

// setUpNodes installs the Ganeti hooks, the sync timer and the host key pinning on the nodes that lack
// them. It does nothing while "rolekey ganeti adopt" or "release" is unfinished.
func (u Upkeep) setUpNodes(ctx context.Context, s Snapshot) (setUp []cluster.Name, open []rolesync.Issue, err error) {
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
