package sshfiles

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/finding/fault"
	"rolekey/internal/finding/textform"
	"rolekey/internal/paths"
	"rolekey/noded/internal/keyhistory"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// Config says for which node of which cluster the files are kept.
type Config struct {
	Cluster   cluster.UUID
	Node      cluster.NodeID
	SSHD      *sshd.Server
	Command   *sshcommand.Command
	Paths     paths.Layout
	Addresses []netip.Addr // of noded.toml; empty: those of the machine's devices
	// Identities returns the files by which ssh chooses the node's listed keys, and
	// the socket of the agent that holds their private halves, if one does.
	Identities func(node cluster.NodeID, listed []cluster.SSHKey) (files []string, agent string, err error)
	Audit      *audit.Log
	Log        *zap.Logger
	Now        func() time.Time
	// ConfirmedAt returns when the cluster last confirmed the map, by the clock Now. If it is nil,
	// Trust.Last stands for that time.
	ConfirmedAt func() time.Time
}

// Files are the SSH files of this machine. Nothing else in noded writes them, so every key that
// Rolekey authorizes passes through Authorize, and comes from a verified map (G10).
type Files struct {
	cfg     Config
	history func() *keyhistory.History // opens it at the first call
	places  func() *keyPlaces          // likewise

	foreign foreignCache

	// quick is never held during I/O, so that sessions can be ended while the disk stalls. It guards
	// keys.former. Whoever changes filter, keys.until or keys.lease holds both quick and mu.
	quick sync.Mutex

	// mu guards the fields below. Authorize holds it while it writes the files.
	mu             sync.Mutex
	presenceKeeper presenceKeeper
	repairs        repairs
	keys           keyFiles
	client         clientFiles
	said           said
	filter         func([]sshkeys.Person) []sshkeys.Person // nil: all people of the map are admitted
}

// said is what sshd's settings implied at the last attempt to write authorized_keys.
type said struct {
	asks     bool       // sshd asks noded at each login
	refusals fault.List // why sshd refuses candidates
	files    []string   // patterns of the files to watch
	client   []string   // those of them that ssh reads
}

// New returns the files. It changes nothing yet.
func New(cfg Config) *Files {
	f := &Files{cfg: cfg, repairs: repairs{now: cfg.Now, audit: cfg.Audit}}
	f.history = sync.OnceValue(f.openHistory)
	f.places = sync.OnceValue(f.openPlaces)
	f.presenceKeeper = presenceKeeper{cfg: &f.cfg, renewed: map[string]time.Time{}, seen: map[presenceFile]sighting{}}
	return f
}

// asWriter returns the file for writes by this node.
func (f *Files) asWriter(file sshkeys.File) sshkeys.File {
	file.Writer = f.cfg.Node
	return file
}

// Hold keeps everybody else from reading or writing the files until release is called. Tests
// use it to make calls of Authorize overlap.
func (f *Files) Hold() (release func()) {
	f.mu.Lock()
	return f.mu.Unlock
}

// Repairs returns how many changes by others this run has undone.
func (f *Files) Repairs() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.repairs.all
}

// Warnings say why sshd may refuse keys although authorized_keys has them.
func (f *Files) Warnings() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Concat(f.keys.report.Unsafe, textform.FormatBlockProblems(f.said.refusals))
}

// Watched returns patterns of the files to watch for changes by others.
func (f *Files) Watched() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.said.files
}

// ListClientPaths returns those of the watched files that Derive writes.
func (f *Files) ListClientPaths() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.said.client
}

// Revoked remembers the keys that a newer map no longer has. If they stand in lines that
// others wrote, the node's state reports them.
func (f *Files) Revoked(old, next *candmap.View) {
	f.recordMap(old)
	f.recordMap(next)
	if old.Map == nil {
		return
	}
	current := map[string]bool{}
	for _, c := range next.Map.Candidates {
		for _, k := range c.SSH {
			current[string(k.Blob)] = true
		}
	}
	f.quick.Lock()
	defer f.quick.Unlock()
	for _, c := range old.Map.Candidates {
		for _, k := range c.SSH {
			if !current[string(k.Blob)] && len(f.keys.former) < maxFormer {
				f.keys.former = append(f.keys.former, k)
			}
		}
	}
}

func (f *Files) listFormer() []cluster.SSHKey {
	f.quick.Lock()
	defer f.quick.Unlock()
	return slices.Clip(f.keys.former)
}

// maxFormer limits how many revoked keys Revoked remembers.
const maxFormer = 256
