package services

import (
	"bytes"
	"slices"
	"sync/atomic"

	"rolekey/internal/grants"
	"rolekey/noded/units"
	"rolekey/rpc"
)

// Tracker tracks which grant files each systemd unit has loaded, and restarts units. Package units
// implements it.
type Tracker interface {
	TrackGrants(list ...units.Grant)
	AnnounceChanges(changes ...units.Change) (finish func(changed ...string), err error)
	PauseRestarts() (resume func())
	DistrustRecords()
	ReportUnits(further ...string) ([]rpc.UnitReport, []rpc.ServiceReport)
}

// reloadsOnly is the Tracker that is used if Config.Tracker is nil. It restarts nothing, and instead
// reports a problem for each unit that a grant would restart.
type reloadsOnly struct {
	Units
	restarts atomic.Pointer[[]rpc.UnitReport]
}

func (r *reloadsOnly) TrackGrants(list ...units.Grant) {
	var restarts []rpc.UnitReport
	for _, g := range list {
		if g.Restart {
			restarts = append(restarts, rpc.UnitReport{Unit: g.Unit, Restart: true, Problem: "this daemon cannot restart units"})
		}
	}
	r.restarts.Store(&restarts)
}

func (*reloadsOnly) DistrustRecords()      {}
func (*reloadsOnly) PauseRestarts() func() { return func() {} }

func (*reloadsOnly) AnnounceChanges(...units.Change) (func(...string), error) {
	return func(...string) {}, nil
}

func (r *reloadsOnly) ReportUnits(...string) ([]rpc.UnitReport, []rpc.ServiceReport) {
	if restarts := r.restarts.Load(); restarts != nil {
		return append(r.State(), *restarts...), nil
	}
	return r.State(), nil
}

// trackGrants passes the grants in k to the Tracker. The parameter lost lists the grants that are
// about to be removed. They are reported as having no files.
func (f *Follower) trackGrants(k *known, disk map[string]held, lost []string) {
	var list []units.Grant
	for _, i := range k.List.Items {
		have := disk[i.Name]
		hasFiles := (len(have.files) > 0 || have.barred != nil) && !slices.Contains(lost, i.Name)
		port, _ := locateCheck(&k.List, i) // the error is reported by addPresented
		list = append(list, units.Grant{Name: i.Name, Unit: i.Unit(), Restart: i.Restart != "", HasFiles: hasFiles, Check: port})
	}
	f.cfg.Tracker.TrackGrants(list...)
}

// announceChanges records on disk that the given changes are about to be written. This ensures that the
// affected systemd units are reloaded or restarted even after a crash. After writing, the caller must
// pass the completed changes to the returned function. That function schedules the reloads and
// restarts.
func (f *Follower) announceChanges(changes []change) (finish func(done []change) error, err error) {
	var effects []units.Change
	reloads := map[string]string{} // unit to reload, by grant name
	for _, c := range changes {
		before, _ := f.cfg.Files.Files(c.item.Name) // unreadable files are treated as changed
		effects = append(effects, c.classifyEffect(before))
		if c.made.Reload != "" && !c.addsFormatsOnly(before) {
			reloads[c.item.Name] = c.made.Reload
		}
	}

	finishRestarts, err := f.cfg.Tracker.AnnounceChanges(effects...)
	if err != nil {
		return nil, err
	}

	release, err := f.cfg.Units.Hold(selectUnits(reloads, changes)...)
	if err != nil {
		finishRestarts()
		return nil, err
	}

	return func(done []change) error {
		defer release(false)
		finishRestarts(listGrants(done)...)
		return f.cfg.Units.Need(selectUnits(reloads, done)...)
	}, nil
}

func listGrants(changes []change) (names []string) {
	for _, c := range changes {
		names = append(names, c.item.Name)
	}
	return names
}

func selectUnits(byGrant map[string]string, changes []change) (names []string) {
	for _, c := range changes {
		if unit := byGrant[c.item.Name]; unit != "" {
			names = append(names, unit)
		}
	}
	return names
}

// laterFormats are the grant files that only repeat the content of other files in another encoding, and
// that release 0.2.0 does not write.
var laterFormats = []string{grants.CRLDERFile, grants.TrustP12File}

// classifyEffect compares c with the grant's previous files, and returns which parts change for the
// service: certificate, root certificates, CRL or value.
func (c *change) classifyEffect(before map[string][]byte) units.Change {
	e := units.Change{Grant: c.item.Name}
	for name, data := range c.files {
		old, had := before[name]
		switch {
		case had && bytes.Equal(old, data):
		case c.item.Authority() == "":
			noteContent(&e, name)
		case name == grants.CRLFile:
			e.CRL = had
		case name != grants.P12File && !slices.Contains(laterFormats, name):
			// The excluded files are ignored because they are derived from the other files.
			noteContent(&e, name)
		}
	}

	if old := readPair(before); old != nil && !bytes.Equal(before[grants.CertFile], c.files[grants.CertFile]) {
		e.Replaced = units.Validity{NotBefore: old.cert.NotBefore, NotAfter: old.cert.NotAfter}
	}
	return e
}

// noteContent records in e that the named file has changed, by setting the flag for the part of the
// grant that the file belongs to.
func noteContent(e *units.Change, file string) {
	part := grants.FindPart(file)
	e.Content = true
	e.Roots = e.Roots || part == grants.PartRoots
	e.Certificate = e.Certificate || part == grants.PartCertificate
	e.Value = e.Value || part == grants.PartValue
}

// addsFormatsOnly reports whether c differs from the grant's previous files only by adding files that
// laterFormats lists.
func (c *change) addsFormatsOnly(before map[string][]byte) (adds bool) {
	for name, data := range c.files {
		switch old, had := before[name]; {
		case !had && c.item.Authority() != "" && slices.Contains(laterFormats, name):
			adds = true
		case !had || !bytes.Equal(old, data):
			return false
		}
	}
	return adds
}
