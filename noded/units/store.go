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

// files is what the two files have.
//
// Config.File lists the units to reload. Release 0.2.0 reads it, too, and refuses further members.
// The other file has the records. They need not survive a loss of power, because all units start
// after that.
type files struct {
	boot    string
	due     []note
	records []byte
	deaths  int  // in records
	failing bool // the last attempt to write either has failed
}

// note is a unit in Config.File.
type note struct {
	Unit  string    `json:"unit"`
	Since time.Time `json:"since"`
}

// records is the content of the second file.
type records struct {
	Boot   string               `json:"boot"` // in which the monotonic times count
	Grants map[string]*grant    `json:"grants"`
	Former map[string]*grant    `json:"former,omitempty"`
	Lost   map[string]lostGrant `json:"lost,omitempty"`
	Units  map[string]record    `json:"units"`
}

// record is what is remembered about a unit. Durations are times by the monotonic clock.
type record struct {
	Since   time.Time     `json:"since,omitzero"` // of the first change that it has not loaded
	Backlog backlog       `json:"backlog,omitempty"`
	Held    bool          `json:"held,omitempty"`    // in the file only: unit.held is not 0
	Touched time.Duration `json:"touched,omitempty"` // its last reload or restart, as long as it may die of that
	Died    time.Duration `json:"died,omitempty"`    // when it was found dead; 0: it has run since
	Failing bool          `json:"failing,omitempty"` // its starts keep failing
	Turn    *openTurn     `json:"turn,omitempty"`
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

// loadRecords takes up what an earlier run knew. Without records, TrackGrants makes all units due
// that grants restart.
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
	case r.findLatestTime() > r.readClock(): // no reload or start could come after it
		r.moveTimes(r.readClock())
	}
}

func (r *Reloader) findLatestTime() (latest time.Duration) {
	for _, u := range r.units {
		latest = max(latest, u.Touched, u.Died)
		if u.Turn != nil {
			latest = max(latest, u.Turn.Began)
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

// completeInterrupted takes changes for complete that a crash has interrupted.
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

// moveTimes replaces times that cannot be compared with those of this boot.
func (r *Reloader) moveTimes(to time.Duration) {
	for _, u := range r.units {
		for n := range u.Backlog {
			u.Backlog[n].At = to
		}
		if u.Turn != nil {
			u.Turn.Began = r.readClock()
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

// DistrustRecords says that a release which keeps no records may have changed files since they
// were written. Only a start after this call counts as loading.
func (r *Reloader) DistrustRecords() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.moveTimes(r.readClock())
}

// loadDueList reads Config.File, which decides which units are reloaded.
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
	return slices.ContainsFunc(r.files.due, func(n note) bool { return n.Unit == unit })
}

func (r *Reloader) listDue() []note {
	due := []note{}
	for _, name := range slices.Sorted(maps.Keys(r.units)) {
		if u := r.units[name]; u.needsReload() {
			due = append(due, note{name, u.Since})
		}
	}
	return due
}

func (r *Reloader) writeDueList(due []note) error {
	err := atomicfile.WriteJSON(r.cfg.File, due)
	if err == nil {
		r.files.due = due
	}
	return err
}

// saveNewReloads makes sure that the files have all units that are due. Run removes the others
// later: if a crash comes first, they are reloaded once more.
func (r *Reloader) saveNewReloads() error {
	if due := r.listDue(); slices.ContainsFunc(due, func(n note) bool { return !r.isNoted(n.Unit) }) {
		if err := r.writeDueList(due); err != nil {
			return err
		}
	}
	_ = r.saveRecords() // Run tries again, and logs a failure
	return nil
}

// saveRecords writes the records if they have changed. It syncs them only for a death, and for as
// long as they hold one, because a power failure can leave an unsynced file empty.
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

// saveAll brings both files up to date.
func (r *Reloader) saveAll() {
	err := r.saveRecords()
	if due := r.listDue(); !slices.EqualFunc(due, r.files.due, func(a, b note) bool { return a.Unit == b.Unit }) {
		err = errors.Join(err, r.writeDueList(due))
	}
	if err != nil && !r.files.failing {
		r.cfg.Log.Warn("What the units have loaded is not written: they may be reloaded or restarted again when noded starts", zap.Error(err))
	}
	r.files.failing = err != nil
}
