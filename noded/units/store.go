package units

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/internal/grants"
)

// files caches the content of the Reloader's two state files.
//
// The first, Config.File, lists the units to reload. Release 0.2.0 reads it, too, and rejects unknown
// JSON fields, so everything else is in a second file (see the type records).
//
// After a power failure, all units start afresh. So the second file needs to survive a power failure
// only if it lists a unit that a reload or restart has killed.
type files struct {
	boot    string
	due     []dueEntry
	records []byte
	deaths  int  // number of units that the saved records list as dead
	failing bool // the last attempt to write one of the two files failed
}

// dueEntry is an entry of Config.File: a unit that needs a reload, and since when.
type dueEntry struct {
	Unit  string    `json:"unit"`
	Since time.Time `json:"since"`
}

// records is the JSON content of the state file that tracks which changes of the grants each unit has
// loaded.
type records struct {
	Boot   string               `json:"boot"` // ID of the boot to which the monotonic times refer
	Grants map[string]*grant    `json:"grants"`
	Former map[string]*grant    `json:"former,omitempty"`
	Lost   map[string]lostGrant `json:"lost,omitempty"`
	Units  map[string]record    `json:"units"`
}

// record is the part of a unit's state that is saved to disk. Its time.Duration fields are readings of
// the monotonic clock.
type record struct {
	Since       time.Time     `json:"since,omitzero"` // time of the first change that the unit has not loaded
	Backlog     backlog       `json:"backlog,omitempty"`
	Held        bool          `json:"held,omitempty"`    // set only in the saved copy, if unit.held was not 0
	Touched     time.Duration `json:"touched,omitempty"` // time of the last reload or restart; 0 once its outcome is known
	Died        time.Duration `json:"died,omitempty"`    // when the unit was found dead after Touched; 0 if it has run since
	Failing     bool          `json:"failing,omitempty"` // the unit's starts keep failing
	OpenRestart *openRestart  `json:"turn,omitempty"`
}

const maxRecords = 16 << 20

func (r *Reloader) locateRecords() string {
	return strings.TrimSuffix(r.cfg.File, ".json") + "-loaded.json"
}

func (r *Reloader) readRecords() (all records, err error) {
	text, err := atomicfile.ReadPlain(r.locateRecords(), maxRecords)
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	}
	if err == nil {
		r.files.records = text
		err = json.Unmarshal(text, &all)
	}
	return all, err
}

// loadRecords restores the state that an earlier run of noded saved. Without saved state, it is unknown
// which files the units have loaded. TrackGrants then schedules a restart for every grant that is
// configured to restart its unit.
func (r *Reloader) loadRecords() {
	r.files.boot = r.cfg.Manager.ReadBootID()
	all, err := r.readRecords()
	if err != nil {
		r.cfg.Log.Warn("What the units have loaded is not known: those that grants restart are restarted in turn", zap.Error(err))
		return
	}

	for name, rec := range all.Units {
		if grants.CheckUnit(name) == nil {
			r.ensureUnit(name).record = rec
		}
	}

	for name, g := range all.Grants {
		if g != nil && ((g.Unit == "" && !g.Restart) || grants.CheckUnit(g.Unit) == nil) {
			r.grants[name] = g
		}
	}
	maps.Copy(r.former, all.Former)
	maps.Copy(r.lost, all.Lost)

	r.completeInterrupted()
	switch {
	case all.Boot == "" || r.files.boot == "":
		r.moveTimes(r.readClock())
	case all.Boot != r.files.boot:
		r.moveTimes(0)
	case r.findLatestTime() > r.readClock():
		// A saved time is in the future. Reset the times, or no reload or start would count as coming
		// after the change.
		r.moveTimes(r.readClock())
	}
}

func (r *Reloader) findLatestTime() (latest time.Duration) {
	for _, u := range r.units {
		latest = max(latest, u.Touched, u.Died)
		if u.OpenRestart != nil {
			latest = max(latest, u.OpenRestart.Began)
		}
		for _, c := range u.Backlog {
			latest = max(latest, c.At)
		}
	}

	for _, g := range r.grants {
		latest = max(latest, g.Changed, g.Revised)
	}
	return latest
}

// completeInterrupted handles the file changes that were announced but not finished when noded last
// stopped. It treats them as completed now.
func (r *Reloader) completeInterrupted() {
	for _, u := range r.units {
		if u.Held {
			u.Held = false
			u.addReload(r.readClock())
		}
	}
	for _, g := range r.grants {
		if g.Writing != nil {
			r.completeChange(g, *g.Writing, r.readClock())
			g.Writing = nil
		}
	}
}

// moveTimes resets the recorded times of changes to the given monotonic time. It is used when the saved
// times cannot be compared with the clock of the current boot.
func (r *Reloader) moveTimes(to time.Duration) {
	for _, u := range r.units {
		for n := range u.Backlog {
			u.Backlog[n].At = to
		}
		if u.OpenRestart != nil {
			u.OpenRestart.Began = r.readClock()
		}
		u.Touched = 0
		if u.Died != 0 {
			u.Died = max(to, 1)
		}
	}

	for _, g := range r.grants {
		g.Revised = min(g.Revised, to)
		if g.Changed != noFiles {
			g.Changed, g.Older = to, nil
		}
		g.moveChanges(to)
	}

	for name, l := range r.lost {
		r.lost[name] = lostGrant{Unit: l.Unit, At: to}
	}
}

// DistrustRecords tells r that an older release, which does not update r's records, may have changed
// the grants' files since the records were saved. Only a unit that starts after this call is then
// considered to have loaded its files.
func (r *Reloader) DistrustRecords() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.moveTimes(r.readClock())
}

// loadDueList reads the list of pending reloads from Config.File. The list takes precedence over the
// reloads in the units' saved backlogs.
func (r *Reloader) loadDueList() error {
	if _, err := atomicfile.ReadJSON(r.cfg.File, &r.files.due); err != nil {
		r.cfg.Log.Error("Services may have missed a change of their files: the list of units to reload is damaged", zap.Error(err))
		r.files.due = nil
		return r.writeDueList(r.listDue())
	}

	for _, u := range r.units {
		if !r.isNoted(u.name) {
			u.Backlog.dropChanges(func(c change) bool { return c.Kind == kindReload })
		}
	}

	for _, n := range r.files.due {
		if grants.CheckUnit(n.Unit) != nil {
			continue
		}
		if u := r.ensureUnit(n.Unit); !u.needsReload() {
			u.Since = n.Since
			u.addReload(r.readClock())
		}
	}
	return nil
}

func (r *Reloader) isNoted(unit string) bool {
	return slices.ContainsFunc(r.files.due, func(n dueEntry) bool { return n.Unit == unit })
}

func (r *Reloader) listDue() []dueEntry {
	due := []dueEntry{}
	for _, name := range slices.Sorted(maps.Keys(r.units)) {
		if u := r.units[name]; u.needsReload() {
			due = append(due, dueEntry{name, u.Since})
		}
	}
	return due
}

func (r *Reloader) writeDueList(due []dueEntry) error {
	err := atomicfile.WriteJSON(r.cfg.File, due)
	if err == nil {
		r.files.due = due
	}
	return err
}

// saveNewReloads ensures that every pending reload is recorded on disk. Finished reloads are removed
// from the file later, by Run. If noded crashes before that removal, the units are just reloaded once
// more.
func (r *Reloader) saveNewReloads() error {
	if due := r.listDue(); slices.ContainsFunc(due, func(n dueEntry) bool { return !r.isNoted(n.Unit) }) {
		if err := r.writeDueList(due); err != nil {
			return err
		}
	}
	_ = r.saveRecords() // on failure, Run saves again and logs the error
	return nil
}

// saveRecords writes the state of the units and grants to disk, if that state has changed.
//
// The file is normally not synced, so a power failure can leave it empty. Only one fact must survive a
// power failure: that a unit died after noded had reloaded or restarted it. So the file is synced if
// this write or the previous one lists such a unit.
func (r *Reloader) saveRecords() error {
	all := records{Boot: r.files.boot, Grants: r.grants, Former: r.former, Lost: r.lost, Units: map[string]record{}}
	deaths := 0
	for name, u := range r.units {
		rec := u.record
		rec.Held = u.held > 0
		if rec.Died != 0 {
			deaths++
		}
		all.Units[name] = rec
	}

	text, err := json.Marshal(all)
	if err != nil || bytes.Equal(text, r.files.records) || (r.files.records == nil && len(all.Grants)+len(all.Units) == 0) {
		return err
	}

	how := atomicfile.Derived(0o600)
	how.Sync = deaths > 0 || r.files.deaths > 0
	if err = atomicfile.Write(r.locateRecords(), text, how); err == nil {
		r.files.records, r.files.deaths = text, deaths
	}
	return err
}

// saveAll writes the units' records and the list of pending reloads, if they have changed. Of
// consecutive failures it logs only the first.
func (r *Reloader) saveAll() {
	err := r.saveRecords()
	if due := r.listDue(); !slices.EqualFunc(due, r.files.due, func(a, b dueEntry) bool { return a.Unit == b.Unit }) {
		err = errors.Join(err, r.writeDueList(due))
	}
	if err != nil && !r.files.failing {
		r.cfg.Log.Warn("What the units have loaded is not written: they may be reloaded or restarted again when noded starts", zap.Error(err))
	}
	r.files.failing = err != nil
}
