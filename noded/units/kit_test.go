package units

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/noded/system/systemtest"
	"rolekey/rpc"
)

const app = "app.service"

var (
	restarting = Grant{Name: "peer", Unit: app, Restart: true}
	reloading  = Grant{Name: "web", Unit: app}

	granted  = answer{reply: rpc.RestartTurnReply{Granted: true}}
	blocked  = answer{reply: rpc.RestartTurnReply{Reason: "it is down on node2", Blocked: true}}
	noMaster = answer{err: cluster.Errorf(cluster.CodeNotMaster, "no master")}
)

// answer is what the master says to a request for a permit.
type answer struct {
	reply rpc.RestartTurnReply
	err   error
	delay time.Duration
}

// node is a machine with one service, and a Reloader that runs in virtual time.
type node struct {
	*Reloader
	t       *testing.T
	systemd systemtest.Systemd
	dir     string
	place   float64
	step    atomic.Int64 // of the wall clock
	stop    func()

	watched   string // the folder of all grants; "": none
	portDelay atomic.Int64

	asking sync.Mutex
	answer answer
	asked  []rpc.RestartTurnRequest
}

// runNode runs a test on a node whose grants have no files yet, and whose master blocks restarts.
func runNode(t *testing.T, u systemtest.Unit, grants []Grant, test func(*node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := &node{t: t, dir: t.TempDir(), answer: blocked}
		n.systemd.Install(app, u)
		n.startDaemon()
		defer func() { n.stop() }()
		n.TrackGrants(grants...)
		test(n)
	})
}

func (n *node) startDaemon() {
	var locate func(string) string
	if n.watched != "" {
		locate = func(string) string { return n.watched }
	}
	r, err := Open(Config{
		Locate: locate, probe: n.probePort,
		File: filepath.Join(n.dir, "units.json"), Manager: &n.systemd, AskPermit: n.askPermit, Place: func() float64 { return n.place },
		Now: func() time.Time { return time.Now().Add(time.Duration(n.step.Load())) },
	})
	if err != nil {
		n.t.Fatal(err)
	}
	n.Reloader, n.stop = r, start(n.t, r)
}

// killDaemon ends the Reloader, and keeps its files as they are at this moment.
func (n *node) killDaemon() {
	synctest.Wait()
	kept := n.t.TempDir()
	if err := os.CopyFS(kept, os.DirFS(n.dir)); err != nil {
		n.t.Fatal(err)
	}
	n.stop()
	n.dir = kept
}

func (n *node) askPermit(_ context.Context, r rpc.RestartTurnRequest) (rpc.RestartTurnReply, error) {
	n.asking.Lock()
	a := n.answer
	n.asked = append(n.asked, r)
	n.asking.Unlock()
	time.Sleep(a.delay)
	return a.reply, a.err
}

func (n *node) setAnswer(a answer) {
	n.asking.Lock()
	defer n.asking.Unlock()
	n.answer = a
}

// takeRequests returns the requests for a permit since its last call.
func (n *node) takeRequests() (list []rpc.RestartTurnRequest) {
	n.asking.Lock()
	defer n.asking.Unlock()
	list, n.asked = n.asked, nil
	return list
}

func (n *node) announceChange(c Change) (finish func(...string)) {
	finish, err := n.AnnounceChanges(c)
	if err != nil {
		n.t.Fatal(err)
	}
	return finish
}

func (n *node) makeChange(c Change) {
	n.announceChange(c)(c.Grant)
	synctest.Wait()
}

// changeContent changes the files of the grant that restarts.
func (n *node) changeContent() { n.makeChange(Change{Grant: restarting.Name, Content: true}) }

func passTime(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// outcome is what a report says about the service.
type outcome struct {
	listed, pending, restart, blocked, died bool
	state                                   rpc.ServiceState
	restarts, reloads                       int
}

const active, starting, stopped = rpc.ServiceActive, rpc.ServiceStarting, rpc.ServiceStopped

// waits is the outcome of a restart that the master blocks.
var waits = outcome{listed: true, pending: true, restart: true, blocked: true, state: active}

func (n *node) checkOutcome(when string, want outcome) {
	n.t.Helper()
	synctest.Wait()
	units, services := n.ReportUnits()
	got := outcome{state: services[0].State, died: services[0].Died, restarts: n.systemd.CountRestarts(app), reloads: n.systemd.CountReloads(app)}
	for _, u := range units {
		got.listed, got.pending, got.restart, got.blocked = true, u.Pending, u.Restart, u.Blocked
	}
	if got != want || len(units) > 1 {
		n.t.Errorf("%s:\n got %+v\nwant %+v\n%+v", when, got, want, units)
	}
}
