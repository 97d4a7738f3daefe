package sshfiles

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/textform"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// Config identifies the node and cluster whose SSH files are managed, and holds the dependencies of
// Files.
type Config struct {
	Cluster   cluster.UUID
	Node      cluster.NodeID
	SSHD      *sshd.Server
	Command   *sshcommand.Command
	Paths     paths.Layout
	Addresses []netip.Addr // this node's addresses from noded.toml; if empty, those of its interfaces

	// Identities is given the keys that the map lists for the node, and returns the identity files that
	// make ssh use these keys. If an SSH agent holds the private keys, the path of the agent's socket
	// is returned, too.
	Identities func(node cluster.NodeID, listed []cluster.SSHKey) (files []string, agent string, err error)
	Audit      *audit.Log
	Log        *zap.Logger
	Now        func() time.Time

	// ConfirmedAt returns when the cluster last confirmed the map, measured on the same clock as Now.
	// If ConfirmedAt is nil, Trust.Last is used instead.
	ConfirmedAt func() time.Time
}

// Files manages the SSH files of this machine. Nothing else in noded writes them, so every key that
// Rolekey authorizes passes through Authorize, and comes from a verified map (guarantee G10).
type Files struct {
	cfg     Config
	history func() *KeyHistory // the keys that maps have listed; loaded on first use
	places  func() *keyPlaces  // the key files that noded has written; loaded on first use

	// hostNodes returns the nodes whose lines in known_hosts are this cluster's. They are loaded on
	// first use, and guarded by mu.
	hostNodes func() *hostNodes

	// rosterHosts serializes the writes of the file paths.Layout.RosterHosts.
	rosterHosts sync.Mutex

	foreign foreignCache
	logins  LoginKinds

	// quick is a mutex that is never held during I/O, so that SSH sessions can be ended while the disk
	// stalls. It guards keys.former. To change the fields filter, keys.until or keys.lease, hold both
	// this mutex and mu.
	quick sync.Mutex

	// mu guards the fields below. Authorize holds it while it writes the files.
	mu             sync.Mutex
	presenceKeeper presenceKeeper
	repairs        repairs
	keys           keyFiles
	client         clientFiles
	fromSSHD       sshdFacts
	filter         func([]sshkeys.Person) []sshkeys.Person // set by FilterPeople; nil admits all people in the map
}

// sshdFacts holds what was derived from sshd's settings at the last attempt to write authorized_keys.
type sshdFacts struct {
	asks     bool       // sshd asks noded for keys at each login (AuthorizedKeysCommand)
	refusals fault.List // reasons why sshd refuses logins of candidates
	files    []string   // patterns of the files to watch
	client   []string   // the watched files that belong to the ssh client
}

// New returns a Files for cfg. It does not change any file yet.
func New(cfg Config) *Files {
	f := &Files{cfg: cfg, repairs: repairs{now: cfg.Now, audit: cfg.Audit}}
	f.history = sync.OnceValue(f.openHistory)
	f.hostNodes = sync.OnceValue(f.openHostNodes)
	f.places = sync.OnceValue(f.openPlaces)
	f.presenceKeeper = presenceKeeper{cfg: &f.cfg, renewed: map[string]time.Time{}, seen: map[presenceFile]presenceObservation{}}
	return f
}

// asWriter returns a copy of file whose Writer is this node.
func (f *Files) asWriter(file sshkeys.File) sshkeys.File {
	file.Writer = f.cfg.Node
	return file
}

// Hold locks f until release is called, which blocks Authorize and the other methods that need the
// lock. Tests use it to make calls of Authorize overlap.
func (f *Files) Hold() (release func()) {
	f.mu.Lock()
	return f.mu.Unlock
}

// Repairs returns how many times noded has undone other programs' changes to the SSH files since it
// started.
func (f *Files) Repairs() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.repairs.all
}

// Warnings returns the reasons why sshd may refuse keys although they are in authorized_keys.
func (f *Files) Warnings() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Concat(f.keys.report.Unsafe, textform.FormatBlockProblems(f.fromSSHD.refusals))
}

// Watched returns glob patterns for the files that should be watched for changes by other programs.
func (f *Files) Watched() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fromSSHD.files
}

// ListClientPaths returns the watched files that Derive writes: known_hosts and the ssh_config drop-in.
func (f *Files) ListClientPaths() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fromSSHD.client
}

// Revoked records the candidates' keys that are in the old view's map but missing from the next view's
// map. [Files.State] reports these keys if they appear in lines that Rolekey did not write.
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
