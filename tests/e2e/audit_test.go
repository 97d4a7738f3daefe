package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// auditLog is the path of a daemon's audit log.
func auditLog(n lab.Node, daemon string) string {
	return filepath.Join(n.Root, "var/log/rolekey", daemon+"-audit.log")
}

// noteEarlierAudit notes the complete lines of all audit logs, so that readAudit can leave them out.
func (w *world) noteEarlierAudit() {
	w.T.Helper()
	w.earlierAudit = map[string][]byte{}
	for _, n := range w.ListNodes() {
		for _, path := range []string{auditLog(n, lab.Noded), auditLog(n, lab.Masterd)} {
			text, err := os.ReadFile(path)
			if !errors.Is(err, os.ErrNotExist) {
				w.Check(err)
			}
			w.earlierAudit[path] = text[:bytes.LastIndexByte(text, '\n')+1]
		}
	}
}

// readAudit returns what a daemon has written to its audit log during this test.
func (w *world) readAudit(n lab.Node, daemon string) ([]byte, error) {
	path := auditLog(n, daemon)
	text, err := os.ReadFile(path)
	return bytes.TrimPrefix(text, w.earlierAudit[path]), err
}

// auditLine is what the tests look at; docs/audit.rst has all of it.
type auditLine struct {
	Node, Daemon, Act, Outcome, Code, Actor, Op, Target string
	Person, Remote                                      string
	PeerNode                                            string `json:"peer_node"`
	PeerDigest                                          string `json:"peer_digest"` // none if this node was the caller
	MapVersion                                          string `json:"map_version"`
	RequestID                                           string `json:"request_id"`
	Before, After                                       map[string]string
}

// audited waits for a line of a daemon that fits.
func (w *world) audited(n lab.Node, daemon, what string, fits func(auditLine) bool) (found auditLine) {
	w.T.Helper()
	w.WaitUntil(what+" is in the audit log of "+daemon+" on "+n.Name, func(context.Context) error {
		text, err := w.readAudit(n, daemon)
		if err != nil {
			return err
		}
		for l := range strings.Lines(string(text)) {
			var a auditLine
			if err := json.Unmarshal([]byte(l), &a); err != nil {
				return fmt.Errorf("line %q: %w", l, err) // it may be half written
			}
			if fits(a) {
				found = a
				return nil
			}
		}
		return errors.New("no line fits")
	})
	return found
}

// TestAuditTellsADemotion: one request id leads from who asked to what it did
// on every node.
func TestAuditTellsADemotion(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.admin(0, "gnt-node", "modify", "-C", "yes", "node4")
	w.WaitUntilIdle()
	thief, promoted := w.rob("node4"), w.readMap()
	w.admin(0, "gnt-node", "modify", "-C", "no", "node4")
	w.WaitUntilIdle()
	master, node4 := w.FindNode(w.FindMaster()), w.FindNode("node4")
	change := w.audited(master, lab.Masterd, "the change", func(a auditLine) bool {
		var epoch, version uint64 // the newest map may be a later one, of a node that renews a certificate
		_, err := fmt.Sscanf(a.MapVersion, "%d.%d", &epoch, &version)
		return a.Act == "change_committed" && a.Target == node4.Name && a.Before["role"] == "master-candidate" && a.After["role"] == "regular" &&
			err == nil && epoch == promoted.Epoch && version > promoted.Version
	})
	if change.Node != master.Name || change.Daemon != lab.Masterd || !strings.HasSuffix(change.Actor, "(local socket)") || change.RequestID == "" {
		t.Errorf("the change: %+v", change)
	}
	same := func(act string) func(auditLine) bool {
		return func(a auditLine) bool { return a.Act == act && a.RequestID == change.RequestID }
	}
	job := w.audited(master, lab.Masterd, "the job", same("job_submitted"))
	if job.Op != "NODE_SET_PARAMS("+node4.Name+")" || job.Actor != change.Actor {
		t.Errorf("the job: %+v", job)
	}
	w.audited(master, lab.Masterd, "the end of the job", same("job_ended"))
	order := w.audited(node4, lab.Noded, "the order to end its keys", same("rpc_served")) // the master's
	for _, n := range w.ListNodes() {
		a := w.audited(n, lab.Noded, "the map", func(a auditLine) bool { return a.Act == "map_accepted" && a.MapVersion == change.MapVersion })
		if a.Before["candidates_removed"] != node4.Name || a.After["master"] != master.Name || a.Node != n.Name {
			t.Errorf("the map on %s: %+v", n.Name, a)
		}
		// A rumour may be faster than the master's push, and leads to a pull, also from the
		// master; and so may a candidate that was refused by a node with the map of before.
		if a.PeerDigest == order.PeerDigest && a.RequestID != change.RequestID {
			t.Errorf("the map on %s came of the request %s, not %s", n.Name, a.RequestID, change.RequestID)
		}
	}
	w.audited(node4, lab.Noded, "the end of its keys", func(a auditLine) bool { return a.Act == "keys_destroyed" && a.MapVersion == change.MapVersion })

	// It tries all the same.
	const id = "0123456789abcdef"
	other := w.FindNode("node5")
	answer, err := thief.Caller(thief.Candidate).Call(w.Ctx, w.Noded(other), http.MethodGet, "/v1/state", http.Header{"Rolekey-Request-Id": {id}}, nil)
	w.Check(kit.Refused(answer, err, "not_in_map"))
	refused := w.audited(other, lab.Noded, "the refusal", func(a auditLine) bool { return a.RequestID == id })
	if refused.Act != "rpc_refused" || refused.Outcome != "refused" || refused.Code != "not_in_map" || refused.PeerNode != thief.ID.String() || refused.Op != "state" {
		t.Errorf("the refusal: %+v", refused)
	}
	if text := w.monitor(other, nodedMonitor, "/metrics"); !strings.Contains(text, `rolekey_rpc_refusals_total{reason="not_in_map"}`) {
		t.Errorf("the refusal is not counted:\n%s", text)
	}
}

// Ports of the monitoring pages.
const (
	nodedMonitor   = 1814
	masterdMonitor = 1815
)

// page asks a node, from its own address, for a page of a daemon.
func page(ctx context.Context, n lab.Node, port uint16, path string) (status int, text string, err error) {
	at := netip.AddrPortFrom(netip.MustParseAddr(n.Address), port)
	from := &net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(at.Addr(), 0))}
	client := &http.Client{Transport: &http.Transport{DialContext: from.DialContext, DisableKeepAlives: true}}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+at.String()+path, nil)
	if err != nil {
		return 0, "", err
	}
	answer, err := client.Do(r)
	if err != nil {
		return 0, "", err
	}
	defer answer.Body.Close()
	b, err := io.ReadAll(io.LimitReader(answer.Body, 1<<20))
	return answer.StatusCode, string(b), err
}

// monitor returns a page that must be there.
func (w *world) monitor(n lab.Node, port uint16, path string) string {
	w.T.Helper()
	status, text, err := page(w.Ctx, n, port, path)
	w.Check(err)
	if status != http.StatusOK {
		w.T.Errorf("%s of %s: status %d: %s", path, n.Name, status, text)
	}
	return text
}

// TestMonitoring: every daemon says how it is, and a node that hears nothing
// for a lease says that it is not ready.
func TestMonitoring(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	for _, n := range w.ListNodes() {
		for _, port := range []uint16{nodedMonitor, masterdMonitor} {
			// A masterd that idles hears of the map later, and one that has just started must hear from the master.
			w.WaitUntil(fmt.Sprintf("%s, port %d, is ready and tells the map", n.Name, port), func(ctx context.Context) error {
				version := fmt.Sprintf("\nrolekey_map_version %d\n", w.readMap().Version)
				return errors.Join(pageSays(ctx, n, port, "/readyz"),
					pageSays(ctx, n, port, "/metrics", version, "\nrolekey_map_fresh 1\n", "\nrolekey_audit_lines_lost_total 0\n"))
			})
			if text := w.monitor(n, port, "/healthz"); text != "ok\n" {
				t.Errorf("%s: healthz says %q", n.Name, text)
			}
		}
	}
	w.WaitUntil("the master tells of a cluster at rest", func(ctx context.Context) error { // it also starts jobs and maps by itself
		return pageSays(ctx, w.FindNode(w.FindMaster()), masterdMonitor, "/metrics",
			"\nrolekey_master 1\n", "\nrolekey_raft_leader_known 1\n", "\nrolekey_raft_state{state=\"leader\"} 1\n", "\nrolekey_nodes_unacknowledged 0\n",
			"\nrolekey_nodes{role=\"regular\"} 2\n", "\nrolekey_nodes{role=\"master-candidate\"} 2\n", "\nrolekey_jobs{status=\"running\"} 0\n",
			"\nrolekey_certificate_expiry_timestamp_seconds{kind=\"candidate\"} ")
	})
	w.cutOff(w.FindNode("node5"))
}

// pageSays returns nil if a page is there and has all the texts.
func pageSays(ctx context.Context, n lab.Node, port uint16, path string, texts ...string) error {
	status, text, err := page(ctx, n, port, path)
	if err != nil {
		return err
	}
	if status != http.StatusOK {
		return fmt.Errorf("%s: status %d: %s", path, status, text)
	}
	for _, want := range texts {
		if !strings.Contains(text, want) {
			return fmt.Errorf("%s without %q:\n%s", path, want, text)
		}
	}
	return nil
}

// readiness returns a check that noded answers /readyz with this status and word.
func readiness(n lab.Node, want int, word string) func(context.Context) error {
	return func(ctx context.Context) error {
		status, text, err := page(ctx, n, nodedMonitor, "/readyz")
		if err == nil && (status != want || !strings.Contains(text, word)) {
			err = fmt.Errorf("readyz: %d %s", status, text)
		}
		return err
	}
}

// cutOff takes a node away from the others until it says so, and back.
func (w *world) cutOff(n lab.Node) {
	w.T.Helper()
	if st, err := w.State(w.Ctx); err != nil || !st.Namespaces {
		w.T.Skipf("no network namespaces here: %v", err)
	}
	w.Check(w.Partition(w.Ctx, n.Name))
	w.WaitUntil(n.Name+" is not ready", readiness(n, http.StatusServiceUnavailable, "stale"))
	w.audited(n, lab.Noded, "that the map is stale", func(a auditLine) bool { return a.Act == "map_stale" })
	if text := w.monitor(n, nodedMonitor, "/healthz"); text != "ok\n" {
		w.T.Errorf("%s: healthz says %q", n.Name, text)
	}
	w.Check(w.Heal(w.Ctx))
	w.WaitUntil(n.Name+" is ready", readiness(n, http.StatusOK, "ok"))
}
