package noded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/blocklist"
	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

func (m *member) openDenials() (err error) {
	m.denied, err = blocklist.OpenDenials(m.cfg.Paths.NodeDir(), m.id.Cluster)
	return err
}

// serveDenied lists the people whom "noded deny" has blocked on this node.
func (d *Daemon) serveDenied(context.Context, *struct{}) (any, error) {
	m, err := d.serving()
	if err != nil {
		return nil, err
	}
	return m.describeDenials(false, nil), nil
}

// serveDeny handles "noded deny": it blocks a person's SSH access to this node, or lifts the block if
// r.Undo is set. It keeps going if the client disconnects, because the client's own SSH session may be
// among those that it closes.
func (d *Daemon) serveDeny(ctx context.Context, r *rpc.DenyRequest) (any, error) {
	m, err := d.serving()
	if err != nil {
		return nil, err
	}
	ctx, cancel := detachCheck(ctx)
	defer cancel()
	m.denying.Lock()
	defer m.denying.Unlock()
	if r.Undo {
		return m.undoDenial(ctx, r.Name)
	}
	return m.denyPerson(ctx, r)
}

func (m *member) denyPerson(ctx context.Context, r *rpc.DenyRequest) (rpc.DenyReply, error) {
	v := m.view()
	keys, err := m.findKeysToDeny(v, r.Name)
	if err == nil && !r.Certain {
		err = m.checkOtherPeople(ctx, v, r.Name, keys)
	}
	if err != nil {
		return rpc.DenyReply{}, err
	}

	changed, err := m.denied.Add(r.Name, keys, candmap.Stamp(m.cfg.now()))
	if err != nil {
		return rpc.DenyReply{}, err
	}
	m.log.Warn("root has denied a person", zap.String("name", r.Name), zap.Bool("changed", changed))

	m.logins.RevokePeople([]sshkeys.Person{{Name: r.Name, Keys: keys}}, nil)
	problems := m.storeDenials(ctx)

	denial, _ := m.denied.Find(r.Name)
	remaining, warnings := m.findAccessDespite(ctx, denial)
	reply := m.describeDenials(changed, append(problems, remaining...))
	reply.Findings = append(reply.Findings, warnings...)
	return reply, nil
}

// diskTimeout is how long "noded deny" waits for its disk writes before it reports them as stalled.
const diskTimeout = 10 * time.Second

// stalledEffect is added to error messages when noded has been unable to rewrite authorized_keys. It
// explains what happens until the write succeeds. sshd may already refuse the key, because on a full
// disk noded disables the key's line in place.
const stalledEffect = "Until then sshd may accept the key, and noded ends each session that it recognizes"

// storeDenials enforces the list of denied people and saves it to disk. It returns a finding for each
// failure, or a single finding if the work takes longer than diskTimeout.
func (m *member) storeDenials(ctx context.Context) finding.List {
	time.AfterFunc(earlyCleanup, m.logins.Wake)

	done := make(chan finding.List, 1)
	go func() {
		var problems finding.List
		if err := task.Contain(func() error {
			problems = m.enforceDenials(context.WithoutCancel(ctx))
			return m.denied.Save()
		}); err != nil {
			problems = append(problems, describeError("denial-unsaved", "the denial is not on the disk, so it ends when noded restarts: "+err.Error()))
		}
		done <- problems
	}()

	select {
	case problems := <-done:
		return problems
	case <-time.After(slack.Add(diskTimeout)):
		return describeErrors("not-enforced", "noded is still waiting to write the denial and authorized_keys; check this node's disk. "+stalledEffect)
	}
}

func (m *member) undoDenial(ctx context.Context, name string) (rpc.DenyReply, error) {
	denial, _ := m.denied.Find(name) // if there is no such denial, Remove fails below
	if err := m.denied.Remove(name); err != nil {
		return rpc.DenyReply{}, err
	}
	m.log.Warn("root has ended the denial of a person", zap.String("name", name))
	problems := m.enforceDenials(ctx)
	return m.describeDenials(true, append(problems, describeErrors("not-restored", m.findUnrestored(ctx, denial)...)...)), nil
}

// findUnrestored checks that a person's SSH keys are back in root's key files after d, a block by
// "noded deny", was lifted. It checks only the keys that the map allows on this node, and returns a
// message for each missing key.
func (m *member) findUnrestored(ctx context.Context, d rpc.Denial) (problems []string) {
	v := m.view()
	if v.Map == nil {
		return []string{"this node holds no candidate map, so it cannot restore a key; " + howToTrust}
	}

	_, written, err := m.ssh.Written(ctx)
	if err != nil && sshd.Managed(v) {
		return []string{"whether the keys are restored is not known: " + err.Error()}
	}

	for _, p := range sshd.ListPeopleOn(v.Map.Map, m.id.Node, m.cfg.now()) {
		for _, k := range p.Keys {
			if print := sshkeys.Fingerprint(k); slices.Contains(d.Keys, print) && !hasKey(written, k) {
				problems = append(problems, fmt.Sprintf("the key %s of %s is not restored: %s", print, p.Name, m.explainUnrestored(v, k)))
			}
		}
	}

	return problems
}

func (m *member) explainUnrestored(v *candmap.View, k cluster.SSHKey) string {
	for _, other := range m.denied.List() {
		if slices.Contains(other.Keys, sshkeys.Fingerprint(k)) {
			return "it is also denied as a key of " + other.Name
		}
	}
	switch t := m.trust(); {
	case !hasKey(m.ssh.People(v, t), k):
		return "its time has ended, or the people lease has; only the cluster can extend it"
	case t.Fresh || m.ssh.LastError() != nil:
		return "noded cannot write it to a key file; noded check says why"
	}
	return "this node cannot tell whether the newest map that it has enforced allows the key; the key returns when the node hears from the master"
}

func hasKey(people []sshkeys.Person, k cluster.SSHKey) bool {
	return slices.ContainsFunc(people, func(p sshkeys.Person) bool { return slices.ContainsFunc(p.Keys, k.Equal) })
}

func (m *member) describeDenials(changed bool, problems finding.List) rpc.DenyReply {
	return rpc.DenyReply{Denied: append([]rpc.Denial{}, m.denied.List()...), Changed: changed, Problems: formatProblems(problems), Findings: problems}
}

// findKeysToDeny returns the SSH keys that the map lists for the named person. It returns them even if
// the person has access only to other nodes, because that access may later be extended to this node. If
// the person is already blocked here and is absent from the map, it returns nil, nil.
func (m *member) findKeysToDeny(v *candmap.View, name string) ([]cluster.SSHKey, error) {
	if v.Map == nil {
		return nil, cluster.Errorf(cluster.CodeNoMap, "this node holds no candidate map")
	}

	var names []string
	for _, p := range v.Map.ListAllPeople() {
		if p.Name == name {
			return p.SSH, nil
		}
		names = append(names, p.Name)
	}
	if _, ok := m.denied.Find(name); ok {
		return nil, nil
	}

	err := cluster.Errorf(cluster.CodeNotFound, "map %s lists no SSH key of %.64q", v.At(), name)
	if sshd.Managed(v) && !m.upkeep.Follows(v) {
		err.Message += ", but noded has not been able to write authorized_keys for that map"
		return nil, err.WithHint("if the person was removed, a denial adds nothing: repair this node's disk. %s", stalledEffect)
	}
	if len(names) > 0 {
		err = err.WithHint("it lists keys of %s", strings.Join(names, ", "))
	}
	return nil, err
}

// checkOtherPeople returns an error if blocking the given keys could lock the last person out of this
// node. It checks each authorized keys file separately, because the running sshd may read only one of
// the files.
func (m *member) checkOtherPeople(ctx context.Context, v *candmap.View, name string, keys []cluster.SSHKey) error {
	isOther := func(k cluster.SSHKey) bool { return !slices.ContainsFunc(keys, k.Equal) }
	isLast := func(working []cluster.SSHKey) bool { return len(working) > 0 && !slices.ContainsFunc(working, isOther) }
	why := name + " is the last person who can log in to this node"
	if lists, err := m.ssh.ListKeysByFile(ctx, v, m.trust()); err != nil {
		why = fmt.Sprintf("%s may be the last person who can log in to this node: %v", name, err)
	} else if !slices.ContainsFunc(lists, isLast) {
		return nil
	}
	return cluster.Errorf(cluster.CodeConflict, "%s", why).WithHint("if you have the console or a key of your own: noded deny %s --yes-do-it", name)
}

// enforceDenials updates root's key files for the current list of denied people, and closes those
// people's sessions. It returns any failures as findings.
func (m *member) enforceDenials(ctx context.Context) finding.List {
	defer m.changed()
	defer m.auditAccessChanges(ctx)
	if m.view().Map == nil {
		return nil
	}
	// Rewrite the key files before closing sessions, so that a concurrent login is either refused or
	// found and closed.
	if err := errors.Join(m.upkeep.Authorize(ctx), m.logins.EndAllRevoked(ctx)); err != nil {
		return describeErrors("not-enforced", strings.Split(err.Error(), "\n")...)
	}
	return nil
}
