package units

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/grants"
	"rolekey/internal/task"
	"rolekey/rpc"
)

const (
	// pollPause is the interval at which the kernel's queue of file open events is read. Blocking on
	// the queue instead would wake noded for every connection to a service that opens its files each
	// time.
	pollPause = time.Second
	// startPause limits the rate of queries to systemd. When a unit's files are opened, noded asks
	// systemd whether the unit has just started, but at most once per startPause.
	startPause = time.Minute
)

func (r *Reloader) needsEvidence(g *grant) bool {
	return r.cfg.Locate != nil && g.Unit != "" && !g.Restart
}

// selectWatched returns, by name, the grants whose files noded should watch to see when they are
// opened. These are the grants that reload the given unit rather than restart it. A grant is returned
// even if watching its files has failed. An empty unit name selects all units.
func (r *Reloader) selectWatched(unit string) map[string]*grant {
	found := map[string]*grant{}
	for name, g := range r.grants {
		if r.needsEvidence(g) && (unit == "" || g.Unit == unit) {
			found[name] = g
		}
	}
	return found
}

// watchGrants updates the set of grant directories that are watched for file opens. It must be called
// whenever the grants or their files have changed.
func (r *Reloader) watchGrants() {
	all := r.selectWatched("")
	folders := map[string]string{}
	for name := range all {
		folders[name] = r.cfg.Locate(name)
	}
	if err := r.opens.SetFolders(folders); err != nil {
		r.cfg.Log.Warn("The files of grants cannot be watched, so an ignored reload holds no rotation", zap.Error(err))
	}

	for name, g := range all {
		g.watched = cmp.Or(g.watched, r.readClock())
		if !r.opens.IsWatching(name) {
			g.watched = 0
		}
	}
}

// resumeWatching starts watching for file opens when noded starts. It schedules another reload of each
// unit that was still expected to open a changed file, because an open while noded was down would have
// been missed.
func (r *Reloader) resumeWatching() {
	r.watchGrants()
	for _, g := range r.selectWatched("") {
		if u := r.ensureUnit(g.Unit); g.hasPart(func(p partEvidence) bool { return p.AtStart && p.Changed != 0 && !p.Opened }) {
			r.markDue(u)
			u.addReload(max(g.Changed, g.Revised))
		}
	}
}

// collectOpens records which of the grants' files have been opened since its last call.
func (r *Reloader) collectOpens() {
	for name, files := range r.opens.TakeOpens() {
		g := r.grants[name]
		now := r.readClock()
		if g == nil || !r.needsEvidence(g) {
			continue
		}

		r.ensureUnit(g.Unit).opened = now
		for _, file := range files {
			if g.noteOpen(grants.FindPart(file), now) {
				r.news.Ring() // wake Run, which saves the updated record
			}
		}
	}
}

// followOpens records when the grants' files are opened, by polling until ctx is done. It also queries
// systemd to see whether a file was opened because its unit was starting.
func (r *Reloader) followOpens(ctx context.Context) {
	defer r.update(r.opens.Close)
	for ctx.Err() == nil {
		news := r.news.Wait()
		units, isWatching := r.pollOpens()
		for _, u := range units {
			_, _ = r.inspectUnit(ctx, u) // on error, the next ReportUnits queries systemd again
		}

		if isWatching {
			_ = task.Pause(ctx, pollPause, nil) // the loop condition handles cancellation
		} else {
			_ = task.Pause(ctx, time.Hour, news)
		}
	}
}

// pollOpens collects new file opens, and returns the units whose opens suggest a start that noded has
// not seen yet. isWatching reports whether any grant needs watching.
func (r *Reloader) pollOpens() (units []*unit, isWatching bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.collectOpens()
	for _, u := range r.units {
		if u.opened != 0 && (u.opened > u.seen || u.status.Busy) && r.readClock()-u.seen >= startPause {
			units = append(units, u)
		}
	}
	return units, len(r.selectWatched("")) > 0
}

// listUnopened returns the changed parts of u's files that the unit is not confirmed to use after a
// reload, each with its state. It returns nil while a reload is still due, because the report shows the
// pending reload instead.
func (r *Reloader) listUnopened(u *unit) (list []rpc.UnopenedPart) {
	all := r.selectWatched(u.name)
	now := r.readClock()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for _, part := range slices.Sorted(maps.Keys(all[name].Parts)) {
			if state := all[name].judgePart(part, now, u.silent); state != "" && !u.needsReload() {
				list = append(list, rpc.UnopenedPart{Grant: name, Part: part, State: state, Since: all[name].Parts[part].Since})
			}
		}
	}
	return list
}
