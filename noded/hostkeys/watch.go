package hostkeys

import (
	"context"
	"crypto"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/pending"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/noded/identity"
	"rolekey/noded/sshd"
	"rolekey/pki"
)

const (
	lookEvery = 5 * time.Second
	askEvery  = 30 * time.Second // after the master has refused a statement
	tellAgain = 10 * time.Minute // the same statement
)

// Config says what a Watch works with.
type Config struct {
	ID   identity.Identity
	File string // keeps the ports that sshd had when the roster agreed
	SSHD *sshd.Server
	View func() *candmap.View
	Key  func() crypto.Signer // of this node's certificate as a caller
	// Tell sends a statement to the master and returns its verdict.
	Tell func(ctx context.Context, master cluster.NodeID, s pki.SignedHosts) (verdict string, err error)
	// Shows returns nil if the sshd at an address has all these host keys. Without it the
	// node connects to sshd and sees.
	Shows func(ctx context.Context, at netip.AddrPort, keys []cluster.SSHKey) error
	Now   func() time.Time
	Log   *zap.Logger
}

// Watch compares this machine's sshd with the roster. Only Run uses the fields from agreed to
// logged.
type Watch struct {
	// Wake makes Run compare at once, and tell the master of a difference even if the last
	// attempt has just failed.
	Wake chan struct{}

	cfg Config

	agreed []uint16  // the content of Config.File
	said   string    // the last statement that the master has answered
	saidAt time.Time // when it did
	tried  string    // the last statement that was due
	hold   time.Time // the earliest time to try it again
	pause  time.Duration
	issued time.Time // of the newest statement
	open   bool      // the master may keep a statement that the roster does not follow
	logged string    // the last problem or verdict, so that each is logged once

	mu   sync.Mutex
	seen []cluster.SSHKey

	progress pending.Progress[string] // by describeInput
}

// found is what sshd is configured with.
type found struct {
	keys  []cluster.SSHKey // sorted
	ports []uint16         // empty: unknown
}

// note is the content of Config.File.
type note struct {
	Ports []uint16 `json:"ports"`
}

// New returns a watch that does not run yet.
func New(cfg Config) *Watch {
	// A statement may be pending since before the last restart, so open begins true.
	w := &Watch{cfg: cfg, Wake: make(chan struct{}, 1), open: true}
	var n note
	if _, err := atomicfile.ReadJSON(cfg.File, &n); err != nil {
		cfg.Log.Warn("a change of sshd's port may go unnoticed once", zap.Error(err))
	}
	w.agreed = n.Ports
	return w
}

// Seen returns the host keys that sshd was configured with at the last look.
func (w *Watch) Seen() []cluster.SSHKey {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.seen
}

// Run compares every few seconds until the context ends.
func (w *Watch) Run(ctx context.Context) error {
	for {
		w.look(ctx)
		timer := time.NewTimer(w.choosePause())
		select {
		case <-timer.C:
		case <-w.Wake:
			w.tried = ""
		case <-ctx.Done():
		}
		timer.Stop()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}

// choosePause returns the time until the next look. It is not shortened while a statement is to be
// tried again, because the attempt could then miss its look.
func (w *Watch) choosePause() time.Duration {
	if w.cfg.Now().Before(w.hold) {
		return lookEvery
	}
	return wake.Align(lookEvery)
}

// look compares sshd with the roster, and tells the master of a difference.
func (w *Watch) look(ctx context.Context) {
	own, err := w.find(ctx)
	if err != nil {
		w.logOnce("the host keys of this machine's sshd are not known", err)
		return
	}

	w.mu.Lock()
	w.seen = own.keys
	w.mu.Unlock()

	v := w.cfg.View()
	n := w.cfg.ID.Entry(v)
	if n == nil || !sshd.Managed(v) || !takesStatements(v.Roster) {
		return
	}

	port := w.port(n.Ports.SSH, own.ports)
	input := describeInput(own, n)
	same := port == n.Ports.SSH && sameKeys(own.keys, n.HostKeys)
	if same && (!w.open || (!n.Flags.MasterCandidate && !n.Flags.Offline && w.said == "")) {
		w.logged = ""
		w.open = false
		w.progress.Finish(input, nil)
		return
	}

	what := fmt.Sprint(port, fingerprints(own.keys), n.Incarnation, n.Flags, v.Map.Master)
	if same || what == w.said {
		w.progress.Finish(input, nil)
	}
	if !w.due(what) {
		return
	}

	err = w.tell(ctx, n, own, port, same)
	if !same {
		w.progress.Finish(input, err)
	}
	if err != nil {
		w.failed(err)
		if !same {
			w.logOnce("the master does not know the host keys of this machine's sshd yet", err)
		}
		return
	}

	w.said = what
	w.saidAt = w.cfg.Now()
}

// describeInput returns what decides whether the master must be told of sshd.
func describeInput(own found, n *candmap.RosterNode) string {
	text := fmt.Sprint(own.ports, fingerprints(own.keys))
	if !sameKeys(own.keys, n.HostKeys) {
		text += fmt.Sprint(n.Incarnation, n.Flags)
	}
	return text
}

// ListPending reports a change of sshd until the master has answered the statement about it.
func (w *Watch) ListPending(ctx context.Context) []pending.Work {
	v := w.cfg.View()
	n := w.cfg.ID.Entry(v)
	if n == nil || !sshd.Managed(v) || !takesStatements(v.Roster) {
		return nil
	}
	own, err := w.find(ctx)
	if err != nil {
		return pending.Report(pending.HostKeys, "", err.Error())
	}
	return w.progress.Report(pending.HostKeys, describeInput(own, n))
}

// due reports whether it is time to make a statement.
func (w *Watch) due(what string) bool {
	now := w.cfg.Now()
	switch {
	case what == w.said && now.Sub(w.saidAt).Abs() < tellAgain:
		return false
	case what != w.tried:
		w.tried, w.pause = what, lookEvery
	case now.Before(w.hold) && w.hold.Sub(now) <= askEvery: // longer only if the clock was set back
		return false
	}
	return true
}

// failed delays the next attempt, more each time.
func (w *Watch) failed(err error) {
	if refused(err) {
		w.pause = askEvery
	}
	w.hold = w.cfg.Now().Add(w.pause)
	w.pause = task.Backoff{First: lookEvery, Max: askEvery}.Next(w.pause)
}

// refused reports whether the master has understood a statement and rejects it.
func refused(err error) bool {
	switch cluster.CodeOf(err) {
	case cluster.CodeNotMaster, cluster.CodeNoQuorum, cluster.CodeUnavailable, cluster.CodeInternal:
		return false
	}
	return true
}

// takesStatements reports whether the cluster's level lets the master take statements. The
// settings about SSH came with the same level.
func takesStatements(r *candmap.Roster) bool {
	return r != nil && r.Settings() != nil && r.Settings().SSH != nil
}

// find reads what sshd is configured with.
func (w *Watch) find(ctx context.Context) (found, error) {
	keys, ports, err := w.cfg.SSHD.HostKeys(ctx)
	if err != nil {
		return found{}, err
	}
	slices.SortFunc(keys, pki.CompareHostKeys)
	keys = slices.CompactFunc(keys, cluster.SSHKey.Equal)
	return found{keys[:min(len(keys), pki.MaxHostKeys)], ports}, nil
}

// port returns the port that the roster should have. sshd may listen on several ports, and
// the administrator may have set another one, such as that of a gateway. So the roster's port
// stays until sshd's own ports change.
func (w *Watch) port(listed uint16, ports []uint16) uint16 {
	switch {
	case len(ports) == 0:
		return listed
	case slices.Contains(ports, listed) || len(w.agreed) == 0:
		w.agree(ports)
		return listed
	case slices.Equal(ports, w.agreed):
		return listed
	}
	return ports[0]
}

func (w *Watch) agree(ports []uint16) {
	if slices.Equal(ports, w.agreed) {
		return
	}
	w.agreed = slices.Clone(ports)
	if err := atomicfile.WriteJSON(w.cfg.File, note{w.agreed}); err != nil {
		w.cfg.Log.Warn("a change of sshd's port may go unnoticed after a restart of noded", zap.Error(err))
	}
}

// logOnce logs a problem unless it is the same as the last one.
func (w *Watch) logOnce(what string, err error) {
	if err.Error() != w.logged {
		w.logged = err.Error()
		w.cfg.Log.Warn(what, zap.Error(err), zap.String("hint", cluster.HintOf(err)))
	}
}
