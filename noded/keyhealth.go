package noded

import (
	"cmp"
	"context"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"rolekey/internal/readiness"
	"rolekey/internal/safetext"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/noded/internal/machinecheck"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// Limits of the question whether root's authorized keys can be written.
const (
	keyProbePatience = 200 * time.Millisecond // then the caller gets the previous answer
	maxKeyProblem    = 500
)

// keyHealth knows whether noded can write root's authorized keys. It probes the files only
// when somebody asks, and a disk that hangs does not hold the caller.
type keyHealth struct {
	wanted  chan struct{}
	probed  wake.Bell
	problem atomic.Pointer[string]

	emergencyKeys atomic.Pointer[[]string] // as in readiness.Node
	account       atomic.Pointer[string]   // as in readiness.Node; nil: not known
}

// answerKeyProbes probes the key files each time that findKeyProblem asks for it.
func (m *member) answerKeyProbes(ctx context.Context) error {
	m.probeEmergencyKey(ctx)
	for {
		select {
		case <-m.keyHealth.wanted:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		var problem string
		if err := task.Contain(func() error { return m.checkKeyFiles(ctx) }); err != nil {
			problem = safetext.Shorten(err.Error(), maxKeyProblem)
		}
		m.keyHealth.problem.Store(&problem)
		m.probeEmergencyKey(ctx)
		m.keyHealth.probed.Ring()
	}
}

// probeEmergencyKey notes the account, and its emergency keys.
func (m *member) probeEmergencyKey(ctx context.Context) {
	if !sshd.Managed(m.view()) {
		return
	}
	ctx, cancel := detachCheck(ctx)
	defer cancel()
	var found *[]string
	_ = task.Contain(func() error { // after an error it is not known
		set, err := m.sshd.Settings(ctx)
		if err != nil {
			return err
		}
		m.keyHealth.account.Store(new(cmp.Or(nameSharedAccount(set.Account), "root")))
		if keys, isCertain := m.ssh.ListEmergencyKeys(ctx, set); isCertain {
			found = new(slices.Clone(keys[:min(len(keys), readiness.MaxEmergencyKeys)]))
		}
		return nil
	})
	m.keyHealth.emergencyKeys.Store(found)
}

// nameSharedAccount returns the name of an account that needs sudo, and "" for the daemon's own.
func nameSharedAccount(a sshkeys.Account) string {
	if a.UID == os.Geteuid() {
		return ""
	}
	return a.Name
}

func (h *keyHealth) getAccount() string { return *cmp.Or(h.account.Load(), new("")) }

// reportReadiness returns the result of the last probe, and a candidate's last backup.
func (m *member) reportReadiness() readiness.Node {
	r := readiness.Node{EmergencyKeys: m.keyHealth.emergencyKeys.Load(), Account: m.keyHealth.getAccount()}
	if r.EmergencyKeys != nil {
		r.HasEmergencyKey = new(len(*r.EmergencyKeys) > 0)
	}
	if m.candidate(m.view()) {
		r.Backup = readiness.ReadNote(m.cfg.Paths.BackupNote())
	}
	return r
}

// findKeyProblem returns why noded cannot write root's authorized keys, or "".
func (m *member) findKeyProblem(ctx context.Context) string {
	probed := m.keyHealth.probed.Wait()
	wake.Poke(m.keyHealth.wanted)
	_ = wake.Pause(ctx, slack.Add(keyProbePatience), probed) // the previous answer is returned then
	return m.keyHealth.recallProblem()
}

func (h *keyHealth) recallProblem() string {
	if p := h.problem.Load(); p != nil {
		return *p
	}
	return ""
}

// findKeyProblem returns why this daemon cannot write root's authorized keys, or "".
func (d *Daemon) findKeyProblem() string {
	if m := d.runningMember(); m != nil && m.view().Map != nil {
		return m.findKeyProblem(context.Background())
	}
	return ""
}

// checkKeyFiles returns an error if noded cannot write root's authorized keys, or if its last
// attempt failed.
func (m *member) checkKeyFiles(ctx context.Context) error {
	if !sshd.Managed(m.view()) {
		return nil
	}
	ctx, cancel := detachCheck(ctx)
	defer cancel()
	set, err := m.sshd.Settings(ctx)
	if err != nil {
		return err
	}
	for _, f := range set.Targets {
		if err := machinecheck.ProbeKeyFile(f); err != nil {
			return err
		}
	}
	return m.ssh.LastError()
}
