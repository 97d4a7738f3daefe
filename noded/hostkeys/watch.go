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
	"rolekey/internal/report/pending"
	"rolekey/internal/task"
	"rolekey/noded/identity"
	"rolekey/noded/sshd"
	"rolekey/pki"
)

const (
	checkInterval  = 5 * time.Second
	maxRetryDelay  = 30 * time.Second // longest retry delay, used at once if the master refuses a report
	resendInterval = 10 * time.Minute // interval for resending an unchanged report to the master
)

// Config holds the settings and dependencies of a Watch.
type Config struct {
	ID   identity.Identity
	File string // file that records sshd's ports as of their last match with the roster
	SSHD *sshd.Server
	View func() *candmap.View
	Key  func() crypto.Signer // returns the private key of this node's client certificate
	// Tell sends a signed statement of sshd's host keys and port to the master, and returns the
	// master's verdict.
	Tell func(ctx context.Context, master cluster.NodeID, s pki.SignedHosts) (verdict string, err error)
	// Shows returns nil if the sshd at the given address presents all the given host keys. If Shows is
	// nil, the Watch connects to sshd to check.
	Shows func(ctx context.Context, at netip.AddrPort, keys []cluster.SSHKey) error
	Now   func() time.Time
	Log   *zap.Logger
}

// Watch periodically compares the host keys and port of this machine's sshd with the roster, and
// reports differences to the master. The group of fields between cfg and mu needs no lock, because only
// Run's goroutine uses it.
type Watch struct {
	// Wake can be signalled to make Run check sshd immediately. A difference is then reported to the
	// master even if the last attempt has just failed.
	Wake chan struct{}

	cfg Config

	agreed         []uint16  // sshd's ports as of their last match with the roster; saved in Config.File
	lastAnswered   string    // summary of the last statement that the master has answered
	lastAnsweredAt time.Time // when the master last answered a statement
	tried          string    // summary of the last statement that Run tried to send
	hold           time.Time // earliest time to retry after a failed attempt
	pause          time.Duration
	issued         time.Time // timestamp of the newest signed statement
	open           bool      // reported host keys may still be pending or rejected on the master
	logged         string    // the last problem or verdict, so that each is logged once

	mu   sync.Mutex
	seen []cluster.SSHKey

	progress pending.Progress[string] // tracks which result of describeInput was last handled
}

// found holds the host keys and ports in sshd's configuration.
type found struct {
	keys  []cluster.SSHKey // sorted by pki.CompareHostKeys
	ports []uint16         // empty if unknown
}

// savedPorts is the JSON content of Config.File: sshd's ports as of their last match with the roster.
type savedPorts struct {
	Ports []uint16 `json:"ports"`
}

// New returns a Watch. Call Run to start it.
func New(cfg Config) *Watch {
	// Set Watch.open, because noded may have reported host keys before its restart. Those keys may
	// still be awaiting confirmation on the master.
	w := &Watch{cfg: cfg, Wake: make(chan struct{}, 1), open: true}
	var n savedPorts
	if _, err := atomicfile.ReadJSON(cfg.File, &n); err != nil {
		cfg.Log.Warn("a change of sshd's port may go unnoticed once", zap.Error(err))
	}
	w.agreed = n.Ports
	return w
}

// Seen returns the host keys that sshd was configured with at the last check.
func (w *Watch) Seen() []cluster.SSHKey {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.seen
}

// Run compares sshd's host keys and port with the roster every few seconds, until ctx ends.
func (w *Watch) Run(ctx context.Context) error {
	for {
		w.checkOnce(ctx)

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

// choosePause returns the delay until the next check. Normally the delay is shortened to align with the
// process's other timers. While a retry is scheduled, the full interval is used. An earlier check could
// come just before the retry is due (w.hold), and would skip the retry.
func (w *Watch) choosePause() time.Duration {
	if w.cfg.Now().Before(w.hold) {
		return checkInterval
	}
	return task.Align(checkInterval)
}

// checkOnce compares sshd's host keys and port with the roster once, and reports a difference to the master.
func (w *Watch) checkOnce(ctx context.Context) {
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
	if same && (!w.open || (!n.Flags.MasterCandidate && !n.Flags.Offline && w.lastAnswered == "")) {
		w.logged = ""
		w.open = false
		w.progress.Finish(input, nil)
		return
	}

	what := fmt.Sprint(port, fingerprints(own.keys), n.Incarnation, n.Flags, v.Map.Master)
	if same || what == w.lastAnswered {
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

	w.lastAnswered = what
	w.lastAnsweredAt = w.cfg.Now()
}

// describeInput summarizes the facts that decide whether the master needs a new report about sshd. The
// result is compared with an earlier one to detect pending work.
func describeInput(own found, n *candmap.RosterNode) string {
	text := fmt.Sprint(own.ports, fingerprints(own.keys))
	if !sameKeys(own.keys, n.HostKeys) {
		text += fmt.Sprint(n.Incarnation, n.Flags)
	}
	return text
}

// ListPending reports pending work while sshd's host keys or port have changed and the master has not
// yet answered this node's report of the change.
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

// due reports whether it is time to send the master a statement of sshd's host keys and port. The
// parameter what is a summary of that statement. The result is false if the master has recently
// answered the same statement, or if a retry delay is still running.
func (w *Watch) due(what string) bool {
	now := w.cfg.Now()
	switch {
	case what == w.lastAnswered && now.Sub(w.lastAnsweredAt).Abs() < resendInterval:
		return false
	case what != w.tried:
		w.tried, w.pause = what, checkInterval
	case now.Before(w.hold) && w.hold.Sub(now) <= maxRetryDelay: // a delay above maxRetryDelay means the clock was set back
		return false
	}
	return true
}

// failed schedules the next attempt after the error err, with an increasing delay.
func (w *Watch) failed(err error) {
	if refused(err) {
		w.pause = maxRetryDelay
	}
	w.hold = w.cfg.Now().Add(w.pause)
	w.pause = task.Backoff{First: checkInterval, Max: maxRetryDelay}.Next(w.pause)
}

// refused reports whether err is a deliberate rejection by the master, rather than a temporary failure.
func refused(err error) bool {
	switch cluster.CodeOf(err) {
	case cluster.CodeNotMaster, cluster.CodeNoQuorum, cluster.CodeUnavailable, cluster.CodeInternal:
		return false
	}
	return true
}

// takesStatements reports whether the cluster's feature level is high enough for the master to accept
// reports of host keys. The roster has SSH settings from that same level on, so their presence serves
// as the test.
func takesStatements(r *candmap.Roster) bool {
	return r != nil && r.Settings() != nil && r.Settings().SSH != nil
}

// find returns the host keys and ports in sshd's configuration.
func (w *Watch) find(ctx context.Context) (found, error) {
	keys, ports, err := w.cfg.SSHD.HostKeys(ctx)
	if err != nil {
		return found{}, err
	}
	slices.SortFunc(keys, pki.CompareHostKeys)
	keys = slices.CompactFunc(keys, cluster.SSHKey.Equal)
	return found{keys[:min(len(keys), pki.MaxHostKeys)], ports}, nil
}

// port returns the SSH port that the roster should list, given the roster's current port and sshd's
// actual ports.
//
// sshd may listen on several ports, and the administrator may even have chosen an unrelated port for
// the roster, such as a gateway's. So the roster's port is normally kept. It is replaced only if sshd's
// ports have changed and the roster's port is not among the new ones.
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
	if err := atomicfile.WriteJSON(w.cfg.File, savedPorts{w.agreed}); err != nil {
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
