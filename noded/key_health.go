package noded

import (
	"cmp"
	"context"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/internal/safetext"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/check"
	"rolekey/noded/sshd"
	"rolekey/noded/sshfiles"
	"rolekey/sshkeys"
)

// Limits for the probe that tests whether root's authorized keys files are writable.
const (
	keyProbeTimeout = 200 * time.Millisecond // how long to wait for a probe before using the previous result
	maxKeyProblem   = 500
)

// keyHealth caches whether noded can write root's authorized keys files. The files are probed on demand
// in a separate goroutine, so that a hung disk does not block the caller.
type keyHealth struct {
	wanted   chan struct{} // asks for all probes
	reported chan struct{} // asks only for probeRootKeys, after an access report
	probed   task.Bell
	problem  atomic.Pointer[string]
	changes  keyChanges

	emergencyKeys atomic.Pointer[readiness.Node] // only the fields about emergency keys are set
	account       atomic.Pointer[string]         // name of the account that people log in to; nil if unknown
}

// answerKeyProbes probes the key files for each signal on a channel of m.keyHealth.
func (m *member) answerKeyProbes(ctx context.Context) error {
	m.probeEmergencyKey(ctx)
	m.probeRootKeys(ctx)

	for {
		select {
		case <-m.keyHealth.wanted:
		case <-m.keyHealth.reported:
			m.probeRootKeys(ctx)
			continue
		case <-ctx.Done():
			return context.Cause(ctx)
		}

		var problem string
		if err := task.Contain(func() error { return m.checkKeyFiles(ctx) }); err != nil {
			problem = safetext.Shorten(err.Error(), maxKeyProblem)
		}
		m.keyHealth.problem.Store(&problem)

		m.probeEmergencyKey(ctx)
		m.probeRootKeys(ctx)
		m.keyHealth.probed.Ring()
	}
}

// probeEmergencyKey records in m.keyHealth the name of the managed SSH account and its emergency keys,
// which give access independently of the cluster.
func (m *member) probeEmergencyKey(ctx context.Context) {
	if !sshd.Managed(m.view()) {
		return
	}

	ctx, cancel := detachCheck(ctx)
	defer cancel()

	var report readiness.Node
	_ = task.Contain(func() error { // on error, the report stays empty, which means unknown
		set, err := m.sshd.Current(ctx)
		if err != nil {
			return err
		}

		m.keyHealth.account.Store(new(cmp.Or(nameSharedAccount(set.Account), "root")))
		report = describeEmergencyKeys(m.ssh.ListEmergencyKeys(ctx, set))
		return nil
	})
	m.keyHealth.emergencyKeys.Store(&report)
}

// describeEmergencyKeys converts found to the form in which the node reports it to the master.
func describeEmergencyKeys(found sshfiles.EmergencyKeys) readiness.Node {
	listFirst := func(keys []cluster.SSHKey) *[]string {
		return new(sshfiles.ListFingerprints(keys[:min(len(keys), readiness.MaxEmergencyKeys)]))
	}

	r := readiness.Node{Obstacle: found.Obstacle}
	if found.IsCertain() {
		r.HasEmergencyKey = new(len(found.Keys) > 0)
		r.EmergencyKeys = listFirst(found.Keys)
	}
	if len(found.Unsure) > 0 {
		r.UnsureKeys = listFirst(found.Unsure)
	}
	if len(found.OfMachines) > 0 {
		r.MachineKeys = listFirst(found.OfMachines)
	}
	return r
}

// listPossibleEmergencyKeys returns the fingerprints of the keys that open the account without Rolekey, or
// may do so, for "rolekey ganeti". A key that cannot be shown to work must not block an adoption, because
// many Ganeti sites admit root only from their own networks.
func listPossibleEmergencyKeys(ctx context.Context, files *sshfiles.Files, set *sshd.Settings) ([]string, *readiness.Obstacle) {
	found := files.ListEmergencyKeys(ctx, set)
	return sshfiles.ListFingerprints(slices.Concat(found.Keys, found.Unsure)), found.Obstacle
}

// nameSharedAccount returns the name of the given account if it is a shared login account, from which
// people use sudo. For noded's own account, normally root, it returns "".
func nameSharedAccount(a sshkeys.Account) string {
	if a.UID == os.Geteuid() {
		return ""
	}
	return a.Name
}

func (h *keyHealth) getAccount() string { return *cmp.Or(h.account.Load(), new("")) }

// reportReadiness reports how well this node is prepared for an emergency: the emergency keys found by
// the last probe and, on a candidate, the last backup.
func (m *member) reportReadiness() readiness.Node {
	r := *cmp.Or(m.keyHealth.emergencyKeys.Load(), &readiness.Node{})
	r.Account = m.keyHealth.getAccount()
	if m.candidate(m.view()) {
		r.Backup = readiness.ReadNote(m.cfg.Paths.BackupNote())
	}
	return r
}

// findKeyProblem triggers a probe of root's authorized keys files and returns the reason why noded
// cannot write them, or "" if it can.
func (m *member) findKeyProblem(ctx context.Context) string {
	probed := m.keyHealth.probed.Wait()
	task.Poke(m.keyHealth.wanted)
	_ = task.Pause(ctx, slack.Add(keyProbeTimeout), probed) // on timeout, fall back to the previous result
	return m.keyHealth.recallProblem()
}

func (h *keyHealth) recallProblem() string {
	if p := h.problem.Load(); p != nil {
		return *p
	}
	return ""
}

// findKeyProblem returns the reason why noded cannot write root's authorized keys. It returns "" if
// there is no problem, or if the node has no map.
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
		if err := check.ProbeKeyFile(f); err != nil {
			return err
		}
	}

	return m.ssh.LastError()
}
