package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/slack"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tools/client"
)

func TestMain(m *testing.M) {
	time.Local = time.FixedZone("", 3600)
	os.Unsetenv("ROLEKEY_ROOT")
	client.SilenceLimit, client.UnavailableLimit, client.JobLimit = 100*time.Millisecond, 2*time.Second, 3*time.Second
	slack.Set(10 * time.Second)
	os.Exit(m.Run())
}

// machine is a node with its own root and with fake daemons.
type machine struct {
	t       *testing.T
	at      paths.Layout
	b       *rapitest.Backend
	inits   []rpc.InitRequest
	left    int // times that the node left its cluster
	initErr error
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	m := &machine{t: t, at: paths.Layout{Root: t.TempDir()}}
	if err := os.MkdirAll(m.at.RunDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	return m
}

// master makes the machine the master of a cluster with this number of nodes.
func master(t *testing.T, nodes int) *machine {
	m := newMachine(t)
	m.b = rapitest.New(t, nodes)
	m.serveMasterd()
	return m
}

func (m *machine) serveMasterd() {
	rapitest.ServeUnix(m.t, m.at.MasterdSock(), rapi.New(m.b, m.b.Now))
}

// serveNoded answers as noded does.
func (m *machine) serveNoded(status rpc.LocalStatusReply) {
	mux := http.NewServeMux()
	rpc.HandleLocal(mux, http.MethodGet, rpc.LocalStatus, func(context.Context, *struct{}) (any, error) { return status, nil })
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalInit, func(_ context.Context, r *rpc.InitRequest) (any, error) {
		m.inits = append(m.inits, *r)
		if m.initErr != nil {
			return nil, m.initErr
		}
		return rpc.InitReply{Version: cluster.Version{Epoch: 1, Version: 1}, RecoveryFile: "/root/recovery"}, nil
	})
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalCheck, func(context.Context, *rpc.CheckRequest) (any, error) { return rpc.CheckReply{OK: true}, nil })
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalLeave, func(context.Context, *rpc.LeaveRequest) (any, error) {
		m.left++
		return struct{}{}, nil
	})
	rapitest.ServeUnix(m.t, m.at.NodedSock(), mux)
}

type result struct {
	code     int
	out, err string
}

func (m *machine) run(p Program, args ...string) result {
	m.t.Helper()
	var stdout, stderr bytes.Buffer
	code := m.runAs(func(a *app) { a.run.Notes = a.run.Err }, &stdout, &stderr, p, args...)
	return result{code, stdout.String(), stderr.String()}
}

// script runs a program like a script, which captures standard error.
func (m *machine) script(p Program, args ...string) result {
	m.t.Helper()
	var stdout, stderr bytes.Buffer
	code := m.runAs(func(*app) {}, &stdout, &stderr, p, args...)
	return result{code, stdout.String(), stderr.String()}
}

// runAs runs a program with a prepared app, and returns its exit code.
func (m *machine) runAs(prepare func(*app), stdout, stderr io.Writer, p Program, args ...string) int {
	m.t.Helper()
	return Run(m.t.Context(), func(a *app) *cobra.Command {
		prepare(a)
		return p(a)
	}, append([]string{"--root", m.at.Root}, args...), stdout, stderr)
}

// want runs a command that must succeed, and returns its output.
func (m *machine) want(p Program, args ...string) string {
	m.t.Helper()
	r := m.run(p, args...)
	if r.code != ExitOK {
		m.t.Fatalf("%v: exit code %d\n%s%s", args, r.code, r.out, r.err)
	}
	return r.out
}

// wantJSON runs a command that must print JSON.
func (m *machine) wantJSON(into any, p Program, args ...string) {
	m.t.Helper()
	out := m.want(p, args...)
	if err := json.Unmarshal([]byte(out), into); err != nil {
		m.t.Fatalf("%v: %v:\n%s", args, err, out)
	}
}

// fail runs a command that must fail with this exit code, print the text to standard error,
// and print nothing to standard output.
func (m *machine) fail(code int, says string, p Program, args ...string) {
	m.t.Helper()
	r := m.run(p, args...)
	if r.code != code || !strings.Contains(r.err, says) || r.out != "" {
		m.t.Errorf("%v: exit code %d, want %d, and %q in:\n%s\nstdout: %q", args, r.code, code, says, r.err, r.out)
	}
}

// ends makes every job end with this status.
func (m *machine) ends(u state.JobUpdate) {
	m.b.OnSubmit = func(id int64, _ map[string]any) {
		u.ID = id
		m.b.Do(state.KindJobUpdate, u)
	}
}

func succeeds(result string) state.JobUpdate {
	return state.JobUpdate{Status: state.JobSuccess, OpResult: []json.RawMessage{json.RawMessage(result)}}
}

func threeNodes(t *testing.T) *machine {
	m := master(t, 3)
	m.b.Promote(2)
	m.b.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), Flags: &state.FlagPatch{Offline: new(true)}})
	s, _ := m.b.State()
	m.b.Confirm(
		rapi.NodeStatus{Node: statetest.ID(1), Version: s.Head().Version, Hash: s.Head().Hash, Age: 1200 * time.Millisecond, Fresh: true, Reachable: true},
		rapi.NodeStatus{Node: statetest.ID(2), Problem: "dial 10.77.0.2:1811: connection refused\x1b[2J"},
	)
	return m
}

// runOnTerminal runs a command with a pseudo terminal as its standard output, and returns that
// output. It must fit into the terminal's buffer.
func (m *machine) runOnTerminal(p Program, args ...string) string {
	m.t.Helper()
	m.t.Setenv("TERM", "vt100")
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		m.t.Fatal(err)
	}
	defer screen.Close()
	if err := unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		m.t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err != nil {
		m.t.Fatal(err)
	}
	tty, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		m.t.Fatal(err)
	}
	var stderr strings.Builder
	code := m.runAs(func(*app) {}, tty, &stderr, p, args...)
	tty.Close()
	if code != ExitOK {
		m.t.Fatalf("%v: exit code %d\n%s", args, code, &stderr)
	}
	out, _ := io.ReadAll(screen) // after the last byte, Linux reports EIO instead of EOF
	return strings.ReplaceAll(string(out), "\r\n", "\n")
}

func compact(t *testing.T, raw json.RawMessage) string {
	t.Helper()
	return strings.NewReplacer("\n", "", "  ", "", `": `, `":`).Replace(string(raw))
}
