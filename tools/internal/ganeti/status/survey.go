package status

import (
	"context"
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/ganeti"
	"rolekey/tools/internal/ganeti/host"
	"rolekey/tools/internal/ganeti/machinekeys"
	"rolekey/tools/internal/ganeti/rolesync"
)

const (
	maxParallel  = 32 // logins
	inspectLimit = 30 * time.Second
	// Ganeti writes its configuration first. Its ssconf files and its hook follow within seconds.
	settleTime  = 3 * time.Second
	maxAttempts = 3
)

// Source is where a survey comes from.
type Source struct {
	ReadConfig func(context.Context) (ganeti.Config, error) // of Ganeti's master
	Observe    func(context.Context) (rolesync.View, error)
	Connect    func(ganeti.Config) map[cluster.Name]ganeti.Machine
	SettleTime time.Duration // between two attempts

	followsSync bool // a pass of sync has just ended
}

// NewSource returns the source that reaches Ganeti's nodes from this machine. observe asks Rolekey.
func NewSource(opts host.SSHOptions, observe func(context.Context) (rolesync.View, error)) (Source, error) {
	local := host.NewLocal(opts.Layout)
	self, master, err := local.ReadNames()
	return Source{
		ReadConfig: func(ctx context.Context) (ganeti.Config, error) {
			return rolesync.FetchConfig(ctx, local, self, master, opts)
		},
		Connect:    func(cfg ganeti.Config) map[cluster.Name]ganeti.Machine { return host.Connect(cfg, local, self, opts) },
		Observe:    observe,
		SettleTime: settleTime,
	}, err
}

// Report is the result of a comparison.
type Report struct {
	Survey
	Findings finding.List
}

// Check compares both clusters. A difference that a change in progress would explain counts only if it
// is still there a moment later. If Ganeti's master cannot be read, that is a finding; the error is Rolekey's.
func (src Source) Check(ctx context.Context) (r Report, err error) {
	for attempt := 1; ; attempt++ {
		last := r.Survey
		if r, err = src.checkOnce(ctx, last.Failures); err != nil || r.IsOlder() || !slices.ContainsFunc(r.Findings, mayPass) {
			return r, err
		}
		if attempt > 1 && haveSameCandidates(last.Config, r.Config) {
			return r, nil
		}
		if attempt == maxAttempts {
			r.Changing = true
			return Report{r.Survey, Compare(r.Survey)}, nil
		}
		if err := task.Pause(ctx, src.SettleTime); err != nil {
			return r, err
		}
	}
}

// mayPass reports whether a change in progress can cause a finding.
func mayPass(f finding.Finding) bool {
	code := wire.GanetiCode(f.Code)
	return f.Severity == finding.Error && (code == wire.GanetiCertsStale || code == wire.GanetiRoleDiffers)
}

func haveSameCandidates(a, b ganeti.Config) bool {
	return maps.Equal(a.CandidateCerts, b.CandidateCerts) && slices.Equal(rolesync.ListRoles(a).Candidates, rolesync.ListRoles(b).Candidates)
}

// checkOnce does not wait again for the nodes that have failed. It reads Rolekey first, so that the
// record is never newer than the configuration.
func (src Source) checkOnce(ctx context.Context, failed map[cluster.Name]string) (r Report, err error) {
	if r.View, err = src.Observe(ctx); err != nil {
		return r, err
	}
	if r.Config, err = src.readConfigWithin(ctx); err != nil {
		return Report{Survey{View: r.View}, listUnchecked(rolesync.Describe(err))}, ctx.Err()
	}
	if rolesync.CheckConfig(r.Config, r.View.Record) == "" {
		r.inspectNodes(ctx, src.Connect(r.Config), failed)
	} else if r.IsOlder() {
		r.Poll = rolesync.PollNodes(ctx, r.Config, src.Connect(r.Config))
	}
	r.AwaitsSync = !src.followsSync && time.Since(r.View.Record.Report.Time).Abs() <= 3*cleanReportAge
	r.Findings = Compare(r.Survey)
	return r, ctx.Err()
}

func (src Source) readConfigWithin(ctx context.Context) (ganeti.Config, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectLimit)
	defer cancel()
	return src.ReadConfig(ctx)
}

func (s *Survey) inspectNodes(ctx context.Context, machines map[cluster.Name]ganeti.Machine, failed map[cluster.Name]string) {
	s.Facts = map[cluster.Name]ganeti.Facts{}
	s.Failures = map[cluster.Name]string{}
	maps.Copy(s.Failures, failed)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(machines)), func(n cluster.Name) bool { return failed[n] != "" })
	results := task.Collect(names, maxParallel, func(n cluster.Name) (ganeti.Facts, error) {
		ctx, cancel := context.WithTimeout(ctx, inspectLimit)
		defer cancel()
		return machines[n].Inspect(ctx)
	})
	for _, r := range results {
		if r.Err != nil {
			s.Failures[r.Item] = rolesync.Describe(r.Err)
		} else {
			s.Facts[r.Item] = r.Value
		}
	}
	if s.isFull() {
		s.MachineKeys = machinekeys.Find(ctx, s.Config, s.Facts, machines)
	}
}
