package status

import (
	"context"
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/host"
	"rolekey/tools/ganeti/rolesync"
)

const (
	maxParallel  = 32 // maximum number of concurrent SSH logins to nodes
	inspectLimit = 30 * time.Second
	// recheckDelay is how long Check waits for a change in progress before it compares again. Ganeti
	// writes its configuration first, and within seconds updates its ssconf files and runs its hook.
	recheckDelay = 3 * time.Second
	maxAttempts  = 3
)

// Source provides the functions with which Check reads the state of Ganeti, Rolekey and the machines.
type Source struct {
	ReadConfig   func(context.Context) (ganeti.Config, error) // reads the configuration from Ganeti's master
	Observe      func(context.Context) (rolesync.View, error)
	Connect      func(ganeti.Config) map[cluster.Name]ganeti.Machine
	RecheckDelay time.Duration // delay before Check repeats a comparison

	followsSync bool // true if the check runs right after a sync of the roles
}

// NewSource returns a Source that reaches Ganeti's nodes from this machine, and calls observe to read
// Rolekey's state.
func NewSource(opts host.SSHOptions, observe func(context.Context) (rolesync.View, error)) (Source, error) {
	local := host.NewLocal(opts.Layout)
	self, master, err := local.ReadNames()
	return Source{
		ReadConfig: func(ctx context.Context) (ganeti.Config, error) {
			return rolesync.FetchConfig(ctx, local, self, master, opts)
		},
		Connect:      func(cfg ganeti.Config) map[cluster.Name]ganeti.Machine { return host.Connect(cfg, local, self, opts) },
		Observe:      observe,
		RecheckDelay: recheckDelay,
	}, err
}

// Report is the result of comparing Rolekey with Ganeti: the collected data and the findings.
type Report struct {
	Snapshot
	Findings finding.List
}

// ListOmittedChecks returns the names of the checks that Check leaves out because of the mode of the
// adoption. After "adopt --people-only", Rolekey does not manage the logins between nodes, and does not
// examine the keys that such logins involve. The names appear in JSON, so they must not change.
func (r Report) ListOmittedChecks() []string {
	if r.View.Record.Mode != cluster.GanetiPeopleOnly {
		return nil
	}
	return []string{"emergency keys", "machine keys"}
}

// Check compares Rolekey with Ganeti. If a difference could be due to a change in progress, Check
// reports it only if it is still there after RecheckDelay. A failure to read Ganeti's configuration is
// reported as a finding, whereas a failure to read Rolekey's state is returned as an error.
func (src Source) Check(ctx context.Context) (r Report, err error) {
	for attempt := 1; ; attempt++ {
		last := r.Snapshot
		if r, err = src.checkOnce(ctx, last.Failures); err != nil || r.IsOlder() || !slices.ContainsFunc(r.Findings, mayBeTransient) {
			return r, err
		}

		if attempt > 1 && haveSameCandidates(last.Config, r.Config) {
			return r, nil
		}
		if attempt == maxAttempts {
			r.Changing = true
			return Report{r.Snapshot, Compare(r.Snapshot)}, nil
		}

		if err := task.Pause(ctx, src.RecheckDelay, nil); err != nil {
			return r, err
		}
	}
}

// mayBeTransient reports whether f is an error that may be transient, because a role change in progress can
// cause it.
func mayBeTransient(f finding.Finding) bool {
	code := wire.GanetiCode(f.Code)
	return f.Severity == finding.Error && (code == wire.GanetiCertsStale || code == wire.GanetiRoleDiffers)
}

func haveSameCandidates(a, b ganeti.Config) bool {
	return maps.Equal(a.CandidateCerts, b.CandidateCerts) && slices.Equal(rolesync.ListRoles(a).Candidates, rolesync.ListRoles(b).Candidates)
}

// checkOnce performs one comparison of Rolekey with Ganeti. The given nodes could not be inspected in
// the previous attempt, and are skipped so as not to wait for them again.
//
// Rolekey's state is read before Ganeti's configuration. In the opposite order, a concurrent sync could
// store newer roles in between, and the configuration would appear to be outdated.
func (src Source) checkOnce(ctx context.Context, failed map[cluster.Name]string) (r Report, err error) {
	if r.View, err = src.Observe(ctx); err != nil {
		return r, err
	}
	if r.Config, err = src.readConfigWithin(ctx); err != nil {
		return Report{Snapshot{View: r.View}, listUnchecked(rolesync.Describe(err))}, ctx.Err()
	}

	if rolesync.CheckConfig(r.Config, r.View.Record) == "" {
		r.inspectNodes(ctx, src.Connect(r.Config), failed)
	} else if r.IsOlder() {
		r.Poll = rolesync.PollNodes(ctx, r.Config, src.Connect(r.Config))
	}

	r.AwaitsSync = !src.followsSync && time.Since(r.View.Record.Report.Time).Abs() <= 3*cleanReportAge
	r.Findings = Compare(r.Snapshot)
	return r, ctx.Err()
}

func (src Source) readConfigWithin(ctx context.Context) (ganeti.Config, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectLimit)
	defer cancel()
	return src.ReadConfig(ctx)
}

func (s *Snapshot) inspectNodes(ctx context.Context, machines map[cluster.Name]ganeti.Machine, failed map[cluster.Name]string) {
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
		s.MachineKeys = FindMachineKeys(ctx, s.Config, s.Facts, machines)
	}
}
