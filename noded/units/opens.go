package units

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/grants"
	"rolekey/internal/wake"
	"rolekey/rpc"
)

const (
	// pollPause is the time between two looks at the kernel's queue. Waiting for each event would wake
	// noded for each connection of some services.
	pollPause = time.Second
	// startPause is the least time between two questions whether opens belong to a start.
	startPause = time.Minute
)

func (r *Reloader) needsEvidence(g *grant) bool {
	return r.cfg.Locate != nil && g.Unit != "" && !g.Restart
}

// selectWatched returns the grants that reload a unit, by name. "" stands for any unit.
func (r *Reloader) selectWatched(unit string) map[string]*grant {
	found := map[string]*grant{}
	for name, g := range r.grants {
		if r.needsEvidence(g) && (unit == "" || g.Unit == unit) {
			found[name] = g
		}
	}
	return found
}

// watchGrants must be called when the grants or their files have changed.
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

// resumeWatching repeats the reloads that a unit may have followed while noded did not run.
func (r *Reloader) resumeWatching() {
	r.watchGrants()
	for _, g := range r.selectWatched("") {
		if u := r.ensureUnit(g.Unit); g.hasPart(func(p reading) bool { return p.AtStart && p.Changed != 0 && !p.Opened }) {
			r.markDue(u)
			u.addReload(max(g.Changed, g.Revised))
		}
	}
}

// collectOpens notes the files that were opened since its last call.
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
				r.news.Ring() // Run saves it
			}
		}
	}
}

// followOpens dates the opens, and compares them with the starts of the units, until ctx ends.
func (r *Reloader) followOpens(ctx context.Context) {
	defer r.update(r.opens.Close)
	for ctx.Err() == nil {
		news := r.news.Wait()
		units, isWatching := r.pollOpens()
		for _, u := range units {
			_, _ = r.inspectUnit(ctx, u) // without an answer, the next report compares them
		}
		if isWatching {
			_ = wake.Pause(ctx, pollPause, nil) // the loop looks at ctx
		} else {
			_ = wake.Pause(ctx, time.Hour, news)
		}
	}
}

// pollOpens returns the units that may have started unseen.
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

// listUnopened returns nothing while a reload is due, which the report says instead.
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
