package services

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/internal/slack"
	"rolekey/rpc"
)

// reloadTime is how long AwaitFiles waits for unit reloads after a revocation. Without this wait, the
// master would have to ask again, and each report runs systemctl.
const reloadTime = 200 * time.Millisecond

// AwaitFiles waits until the grants' files match the digests in r, or until ctx is done, and returns a
// report on them. If r.Full is set, it also waits for new certificates, and until each due reload has
// been attempted. It never waits for a unit's restart.
func (f *Follower) AwaitFiles(ctx context.Context, r rpc.GrantsSettleRequest) rpc.GrantsReport {
	if f.awaitFiles(ctx, r) {
		f.awaitReloads(ctx, r.Full)
	}
	further := strings.Fields(r.Units)
	report := f.buildReport(further[:min(len(further), rpc.MaxAskedUnits)])
	if r.Check {
		f.addPresented(context.WithoutCancel(ctx), &report)
	}
	return report
}

func (f *Follower) awaitFiles(ctx context.Context, r rpc.GrantsSettleRequest) (follow bool) {
	for {
		changed := f.status.changed.Wait()
		if f.status.follows(r.List, r.Trust, r.Full) {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

func (f *Follower) awaitReloads(ctx context.Context, full bool) {
	if !full {
		var cancel context.CancelFunc
		ctx, cancel = slack.WithTimeout(ctx, reloadTime)
		defer cancel()
	}
	_ = f.cfg.Units.Tried(ctx) // on a timeout, the report lists the unfinished reloads
}

// Await waits until this node's services have all the files that the map grants them, or until ctx is
// done. It returns a message for each thing that is still missing or has failed.
func (f *Follower) Await(ctx context.Context) (lacks []string) {
	for {
		look := f.look.Wait()
		changed := f.status.changed.Wait()
		want := f.cfg.Want()
		if want.Known && f.status.follows(want.List, want.Trust, true) {
			_ = f.cfg.Units.Tried(ctx) // on a timeout, the report lists the unfinished reloads
			return lacking(f.Report())
		}

		select {
		case <-look:
		case <-changed:
		case <-ctx.Done():
			return lacking(f.Report())
		}
	}
}

func lacking(r rpc.GrantsReport) (lacks []string) {
	for _, g := range r.Grants {
		if g.Missing || g.Problem != "" {
			lacks = append(lacks, "grant "+g.Name+": "+cmp.Or(g.Problem, "it has no files yet"))
		}
	}
	if len(lacks) == 0 && r.Problem != "" {
		lacks = append(lacks, r.Problem)
	}

	for _, u := range r.Units {
		if u.Manual || (u.Restart && u.Pending) {
			continue
		}
		lacks = append(lacks, u.Unit+" does not use its new files yet: "+u.Problem)
	}

	for _, s := range r.Services {
		if s.Died {
			lacks = append(lacks, s.Unit+" has ended after its reload or restart")
		} else if s.Failed {
			lacks = append(lacks, s.Unit+" has failed, and noded starts no unit")
		}
	}
	return lacks
}

// Report returns the current state of this node's grants and of the systemd units that use them.
func (f *Follower) Report() rpc.GrantsReport { return f.buildReport(nil) }

// buildReport implements Report, and also includes the states of the given systemd units. It queries
// the units after reading the files. A unit is marked for reload before its files are written. So each
// unit either appears as pending in the report, or has loaded the reported root certificates.
func (f *Follower) buildReport(further []string) rpc.GrantsReport {
	s := &f.status
	s.mu.Lock()
	r := rpc.GrantsReport{Trust: s.trust, List: s.list, Problem: s.lastError, Grants: []rpc.GrantReport{}}
	for _, name := range slices.Sorted(maps.Keys(s.reports)) {
		g := s.reports[name]
		g.Value = s.made[name].Value
		r.Grants = append(r.Grants, g)
	}
	k, busy := s.known, s.busy
	s.mu.Unlock()

	if k != nil && !busy {
		f.inspect(k, r.Grants)
	}

	names, _ := f.cfg.Files.Names() // disk errors are reported by updateFiles
	var certificates map[string][]byte
	r.Roots, certificates = f.readRoots(k, names)

	for n := range r.Grants {
		g := &r.Grants[n]
		if g.Problem == "" && (g.Missing || g.Outdated) {
			g.Problem = r.Problem
		}
		if g.Problem == "" && k != nil && k.List.Item(g.Name) != nil {
			if err := f.checkFileDates(k, k.List.Item(g.Name), certificates[g.Name]); err != nil {
				g.Problem = err.Error()
			}
		}
	}

	r.Grants = append(r.Grants, listLeftovers(k, names)...)
	r.Units, r.Services = f.cfg.Tracker.ReportUnits(further...)
	return r
}

// inspect checks whether others have modified the grants' files since the last update, and records any
// such problem in the reports in list.
func (f *Follower) inspect(k *known, list []rpc.GrantReport) {
	_ = inParallel(list, func(n int, g rpc.GrantReport) error {
		i := k.List.Item(g.Name)
		if i == nil || g.Missing || g.Cause != "" {
			return nil
		}
		if faults := f.cfg.Files.Problems(i.Name, i.Group); len(faults) > 0 {
			list[n].Problem, list[n].Cause = strings.Join(faults, "; "), rpc.GrantCauseFiles
		}
		return nil
	})
}

// listLeftovers returns a report for each grant that still has files on disk although k does not list
// it. names lists the grants that have files.
func listLeftovers(k *known, names []string) (out []rpc.GrantReport) {
	for _, name := range names {
		if k == nil || k.List.Item(name) == nil {
			out = append(out, rpc.GrantReport{Name: name, Outdated: true, Problem: "this node does not get it, and its files are still there"})
		}
	}
	return out
}
