package vault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/rpc"
	"rolekey/seal"
	"rolekey/seal/tpm"
	"rolekey/seal/tpm/tpmtest"
	"rolekey/tests/harness/suite"
)

var (
	thisNode    = seal.Context{Cluster: cluster.UUID{1}, Node: cluster.NodeID{2}, Incarnation: 1}
	errPowerCut = errors.New("power cut")
)

// machine is a candidate with a TPM. Its tests call checkCredential in the place of Run.
type machine struct {
	t    *testing.T
	at   paths.Layout
	chip *tpmtest.TPM
	step func(string) error

	enrollment *Enrollment
	lock       *Lock
	ring       *seal.Keyring
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newOrder locks the keyring for a new person; generation 0 unlocks it.
func newOrder(t *testing.T, generation uint64) rpc.LockOrder {
	id, err := age.GenerateX25519Identity()
	must(t, err)
	return rpc.LockOrder{On: generation > 0, Generation: generation, Recipients: []rpc.LockRecipient{{Name: "alice", Key: id.Recipient().String()}}}
}

// newEnrolled returns a machine that is locked with generation 1, and enrolled.
func newEnrolled(t *testing.T) *machine {
	m := &machine{t: t, at: paths.Layout{Root: t.TempDir()}}
	m.chip = tpmtest.Start(t, m.at)
	must(t, errors.Join(os.MkdirAll(m.at.MasterdDir(), 0o700), os.MkdirAll(m.at.RunDir(), 0o700)))
	_, err := seal.Ensure(m.at.Keyring(), thisNode)
	must(t, errors.Join(err, m.restart(), m.follow(newOrder(t, 1))))
	if s := m.enrollment.State(); s != (rpc.TPMState{}) || atomicfile.Exists(tpm.CredentialPath(m.at)) {
		t.Fatalf("it has enrolled itself: %+v", s)
	}
	must(t, m.enroll())
	return m
}

func (m *machine) enroll() error {
	revoke, err := tpm.Permit(m.at)
	must(m.t, err)
	defer revoke()
	return m.enrollment.Enroll(m.t.Context())
}

// restart does what a new masterd does until its keyring is open.
func (m *machine) restart() (err error) {
	cfg := LockConfig{Paths: m.at, InMemory: func(string) bool { return true }, Step: func(s string) error {
		if m.step == nil {
			return nil
		}
		return m.step(s)
	}}
	m.enrollment = NewEnrollment(cfg, func(bool) {})
	cfg.Enrollment = m.enrollment
	m.lock = NewLock(cfg)
	if m.ring, err = m.lock.Open(thisNode); errors.Is(err, ErrUnsealing) {
		m.enrollment.checkCredential(m.t.Context())
		m.ring, err = m.lock.Open(thisNode)
	}
	return err
}

func (m *machine) reboot() error {
	must(m.t, atomicfile.Remove(m.at.LockKey()))
	return m.restart()
}

func (m *machine) follow(o rpc.LockOrder) error {
	err := m.lock.Follow(m.ring, o)
	m.enrollment.checkCredential(m.t.Context())
	return err
}

func (m *machine) readCredential() []byte {
	text, err := os.ReadFile(tpm.CredentialPath(m.at))
	must(m.t, err)
	return text
}

func (m *machine) writeCredential(text []byte) {
	must(m.t, os.WriteFile(tpm.CredentialPath(m.at), text, 0o600))
}

func (m *machine) sealText(text string) []byte {
	credential, err := m.chip.Encrypt(m.t.Context(), []byte(text))
	must(m.t, err)
	return credential
}

// wantCurrent checks that the credential has the lock key, and no other.
func (m *machine) wantCurrent() {
	m.t.Helper()
	text, err := m.chip.Decrypt(m.t.Context(), m.readCredential())
	id, _ := m.ring.Locked()
	if keys := parseKeys(thisNode, text); err != nil || len(keys) != 1 || keys[0].ID() != id {
		m.t.Errorf("the credential has %v, want only %s: %v", keys, id, err)
	}
	m.wantState(rpc.TPMUnlocks, "")
}

func (m *machine) wantState(status rpc.TPMStatus, problem string) {
	m.t.Helper()
	if s := m.enrollment.State(); s.Status != status || !strings.Contains(s.Problem, problem) {
		m.t.Errorf("got %+v, want %s with %q", s, status, problem)
	}
}

// TestG7TPMUnlocksAfterEachStep stops each change of the lock at each write. With or without a restart
// of masterd in between, the TPM alone opens the keyring after a reboot, and the change is completed.
func TestG7TPMUnlocksAfterEachStep(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, c := range map[string]struct{ from, to uint64 }{"renew": {1, 2}, "off": {1, 0}, "on again": {0, 3}} {
		for _, then := range []string{"reboot", "restart", "retry"} {
			t.Run(name+"/"+then, func(t *testing.T) {
				var steps []string
				for nth := 1; ; nth++ {
					step := cutPower(t, c.from, c.to, nth, then)
					if step == "" {
						break
					}
					steps = append(steps, step)
				}
				if all := strings.Join(steps, ", "); c.to > 0 && !strings.Contains(all, "seal both keys, write copy, lock keyring") || name == "renew" && !strings.HasSuffix(all, "seal lock key") {
					t.Errorf("steps: %s", all)
				}
			})
		}
	}
}

// cutPower fails all writes from the nth on, and returns the name of that one; "" if there is none.
func cutPower(t *testing.T, from, to uint64, nth int, then string) (step string) {
	m, order := newEnrolled(t), newOrder(t, to)
	if from == 0 {
		must(t, m.follow(newOrder(t, 0)))
	}
	m.step = func(s string) error {
		if nth--; nth == 0 {
			step = s
		}
		if nth <= 0 {
			return errPowerCut
		}
		return nil
	}
	if err := m.follow(order); err != nil && !errors.Is(err, errPowerCut) {
		t.Fatal(err)
	}
	m.step = nil
	switch then {
	case "restart":
		must(t, m.restart())
		m.enrollment.checkCredential(t.Context())
	case "retry":
		must(t, m.follow(order))
	}
	if err := m.reboot(); err != nil {
		t.Fatalf("power cut before %q: %v", step, err)
	}
	must(t, m.follow(order))
	if to > 0 {
		m.wantCurrent()
	}
	must(t, m.reboot())
	return step
}

// TestG9EarlierCredentialOpensNothing: a copy of the credential is worthless after the next change.
func TestG9EarlierCredentialOpensNothing(t *testing.T) {
	m := newEnrolled(t)
	old := m.readCredential()
	must(t, m.follow(newOrder(t, 2)))
	m.writeCredential(old)
	if err := m.reboot(); cluster.CodeOf(err) != cluster.CodeLocked {
		t.Errorf("got %v", err)
	}
	m.wantState(rpc.TPMStale, "earlier lock key")
}

// TestG4BrokenTPMDelaysNoRevocation: the key changes, the credential stays and is reported, and the
// key is sealed when the TPM works again.
func TestG4BrokenTPMDelaysNoRevocation(t *testing.T) {
	for name, fault := range map[string]tpmtest.Fault{
		"fails": func(context.Context, string) error { return errors.New("I/O error") },
		"fails a trial": func(_ context.Context, op string) error {
			return map[string]error{"decrypt": errors.New("I/O error")}[op]
		},
		"hangs": func(ctx context.Context, _ string) error { <-ctx.Done(); return ctx.Err() },
	} {
		t.Run(name, func(t *testing.T) {
			m := newEnrolled(t)
			credential, old := m.readCredential(), m.lock.key.ID()
			m.chip.SetFault(fault)
			m.enrollment.sealTimeout = 50 * time.Millisecond
			must(t, m.lock.Follow(m.ring, newOrder(t, 2)))
			if id, _ := m.ring.Locked(); id == old || string(m.readCredential()) != string(credential) {
				t.Error("the lock key is the old one, or the credential has changed")
			}
			if s := m.enrollment.State(); !s.Broken() {
				t.Errorf("got %+v", s)
			}
			m.chip.SetFault(nil)
			m.enrollment.checkCredential(t.Context())
			m.wantCurrent()
		})
	}
}

// TestG7ChangeOvertakesSlowSeal: a seal of earlier keys that is still running neither delays a change
// nor overwrites its credential.
func TestG7ChangeOvertakesSlowSeal(t *testing.T) {
	m := newEnrolled(t)
	must(t, m.lock.Follow(m.ring, newOrder(t, 2)))
	began, release := make(chan struct{}), make(chan struct{})
	m.chip.SetFault(func(context.Context, string) error {
		m.chip.SetFault(nil)
		close(began)
		<-release
		return nil
	})
	var slow sync.WaitGroup
	slow.Go(func() { m.enrollment.checkCredential(t.Context()) })
	<-began
	must(t, m.follow(newOrder(t, 3)))
	close(release)
	slow.Wait()
	m.wantCurrent()
}

// TestBadCredentialIsReported, and Enroll cures it. It locks the node, and does not keep it from starting.
func TestBadCredentialIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		spoil   func(*machine)
		problem string
	}{
		"empty file": {func(m *machine) { m.writeCredential(nil) }, "refuses"},
		"empty text": {func(m *machine) { m.writeCredential(m.sealText("")) }, "holds no lock key"},
		"huge":       {func(m *machine) { m.writeCredential(make([]byte, 1<<20)) }, "larger than"},
		"refused":    {func(m *machine) { m.chip.Clear() }, "refuses"},
		"earlier":    {func(m *machine) { m.writeCredential(m.sealText(string(seal.NewLockKey().Text(thisNode).Reveal()))) }, "earlier lock key"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newEnrolled(t)
			key := m.lock.key.Text(thisNode).Reveal()
			c.spoil(m)
			m.enrollment.checkCredential(t.Context())
			m.wantState(rpc.TPMStale, c.problem)
			if err := m.reboot(); cluster.CodeOf(err) != cluster.CodeLocked {
				t.Fatalf("after a reboot: %v", err)
			}
			m.wantState(rpc.TPMStale, c.problem)
			must(t, errors.Join(m.lock.Unlock(thisNode, key), m.restart(), m.enroll()))
			m.wantCurrent()
		})
	}
}

// TestPipeCountsAsEnrollment: release 0.2.0 had people seal the key by hand, without a line end. If that
// is stale at the upgrade, it is replaced.
func TestPipeCountsAsEnrollment(t *testing.T) {
	m := newEnrolled(t)
	byHand := m.sealText(string(m.lock.key.Text(thisNode).Reveal()))
	m.writeCredential(byHand)
	must(t, errors.Join(m.reboot(), m.follow(newOrder(t, 2))))
	m.wantCurrent()
	m.writeCredential(byHand)
	must(t, m.restart())
	m.enrollment.checkCredential(t.Context())
	m.wantCurrent()
}

// TestG9RemovalEndsEnrollment: the lock key changes once, so that the removed file is worthless. That
// also happens if masterd starts only after the removal.
func TestG9RemovalEndsEnrollment(t *testing.T) {
	m, order := newEnrolled(t), newOrder(t, 2)
	must(t, m.follow(order))
	removed := m.readCredential()
	must(t, errors.Join(os.Remove(tpm.CredentialPath(m.at)), m.restart(), m.follow(order), m.follow(order)))
	m.wantState("", "")
	id := m.lock.key.ID()
	if must(t, m.follow(order)); m.lock.key.ID() != id {
		t.Error("the lock key changes again")
	}
	m.writeCredential(removed)
	if err := m.reboot(); cluster.CodeOf(err) != cluster.CodeLocked {
		t.Errorf("after a reboot with the removed file: %v", err)
	}
}

func TestMissingHelperIsReported(t *testing.T) {
	m := newEnrolled(t)
	must(t, errors.Join(os.Remove(tpm.SocketPath(m.at)), m.follow(newOrder(t, 2))))
	m.wantState(rpc.TPMNoHelper, tpm.SocketUnit)
	if err := m.enroll(); !strings.Contains(cluster.HintOf(err), "systemctl restart") {
		t.Errorf("enroll: %v", err)
	}
}

// TestLoadedCredentialIsReported: an administrator's own unit passes the key, which goes stale.
func TestLoadedCredentialIsReported(t *testing.T) {
	m := newEnrolled(t)
	m.enrollment.cfg.Credential = filepath.Join(t.TempDir(), "key")
	must(t, errors.Join(os.Remove(tpm.CredentialPath(m.at)), os.WriteFile(m.enrollment.cfg.Credential, m.lock.key.Text(thisNode).Reveal(), 0o400)))
	m.enrollment.checkCredential(t.Context())
	m.wantState("", "")
	must(t, m.follow(newOrder(t, 2)))
	m.wantState(rpc.TPMStale, "service manager")
}

// TestReportTriesTheCredential: each report is of a new trial, and says so if it has none.
func TestReportTriesTheCredential(t *testing.T) {
	m := newEnrolled(t)
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if s := m.enrollment.Report(over); s.Status != rpc.TPMUnknown {
		t.Errorf("without a trial: %+v", s)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = m.enrollment.Run(t.Context()) })
	good := m.enrollment.Report(t.Context())
	m.chip.Clear()
	if got := fmt.Sprint(good.Status, " ", m.enrollment.Report(t.Context()).Status); got != "unlocks stale" {
		t.Error(got)
	}
}
