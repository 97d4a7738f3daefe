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
	"rolekey/internal/finding"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/internal/deny"
	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

func (m *member) openDenials() (err error) {
	m.denied, err = deny.Open(m.cfg.Paths.NodeDir(), m.id.Cluster)
	return err
}

// serveDenied lists the people whom this node refuses.
func (d *Daemon) serveDenied(context.Context, *struct{}) (any, error) {
	m, err := d.serving()
	if err != nil {
		return nil, err
	}
	return m.describeDenials(false, nil), nil
}

// serveDeny makes this node refuse a person, or ends that. It continues if the caller leaves,
// whose own session may be among those that end.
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

// diskPatience is how long noded deny waits for the disk.
const diskPatience = 10 * time.Second

// stalledEffect is what holds while authorized_keys is not replaced.
const stalledEffect = "Until then sshd accepts the key, and noded ends each session that it recognizes"

// storeDenials enforces and saves the denials, and returns what has failed or has not ended in time.
func (m *member) storeDenials(ctx context.Context) finding.List {
	time.AfterFunc(earlySweep, m.logins.Wake)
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
	case <-time.After(slack.Add(diskPatience)):
		return describeErrors("not-enforced", "noded is still waiting to write the denial and authorized_keys; check this node's disk. "+stalledEffect)
	}
}

func (m *member) undoDenial(ctx context.Context, name string) (rpc.DenyReply, error) {
	denial, _ := m.denied.Find(name) // Remove fails without it
	if err := m.denied.Remove(name); err != nil {
		return rpc.DenyReply{}, err
	}
	m.log.Warn("root has ended the denial of a person", zap.String("name", name))
	problems := m.enforceDenials(ctx)
	return m.describeDenials(true, append(problems, describeErrors("not-restored", m.findUnrestored(ctx, denial)...)...)), nil
}

// findUnrestored names the keys of a denial that has ended which the map allows here, and which no key
// file has.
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

// findKeysToDeny returns the keys that the map lists for a person, also outside the person's scope,
// which may grow. It returns none for a person who is denied and was removed since.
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

// checkOtherPeople refuses to deny the last keys with which a person can log in to this node. The
// running sshd may read only one of the key files, so each must keep another key.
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

// enforceDenials makes the key files and the sessions follow the denials, and returns what failed.
func (m *member) enforceDenials(ctx context.Context) finding.List {
	defer m.changed()
	defer m.auditAccessChanges(ctx)
	if m.view().Map == nil {
		return nil
	}
	// In this order: a login between the two fails, or is found.
	if err := errors.Join(m.upkeep.Authorize(ctx), m.logins.Settle(ctx)); err != nil {
		return describeErrors("not-enforced", strings.Split(err.Error(), "\n")...)
	}
	return nil
}
