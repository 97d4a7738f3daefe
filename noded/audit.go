package noded

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// nodeName returns this machine's name for the audit log. That is the node name while the machine runs
// as a node of a cluster, and the host name otherwise.
func (d *Daemon) nodeName() string {
	if m := d.runningMember(); m != nil {
		return string(m.name())
	}
	name, err := os.Hostname()
	if err != nil {
		return ""
	}
	return name
}

func (d *Daemon) heldVersion() cluster.Version {
	if m := d.runningMember(); m != nil {
		return m.keeper.View().At()
	}
	return cluster.Version{}
}

// audited wraps h, the handler of a local administrator's request, so that each request and its outcome
// are written to the audit log. The argument act is the action to log.
func audited[T any](d *Daemon, act audit.Act, h func(context.Context, *T) (any, error)) func(context.Context, *T) (any, error) {
	return func(ctx context.Context, req *T) (any, error) {
		reply, err := h(ctx, req)
		e := describeLocalRequest(req, reply)
		e.Act = act
		e.Caller = audit.CallerOf(ctx)
		d.audit.Write(e.Of(err))
		return reply, err
	}
}

// describeLocalRequest builds the audit event for a local administrator's request, with the request's target and
// result. A join request contains the secret join token, so a join is described from its reply alone.
func describeLocalRequest(req, reply any) (e audit.Event) {
	switch q := req.(type) {
	case *rpc.InitRequest:
		e.Target = string(q.Cluster)
	case *rpc.TrustRequest:
		e.Target = q.Hash.String()
	case *rpc.EvictRequest:
		e.Target = q.Node
		e.After = audit.Values{"evicted": strconv.FormatBool(!q.Undo)}
	case *rpc.DenyRequest:
		e.Target = q.Name
		e.After = audit.Values{"denied": strconv.FormatBool(!q.Undo)}
	}

	switch r := reply.(type) {
	case rpc.InitReply:
		if r.Cluster.IsZero() {
			return e // init did not create a cluster
		}
		e.After = audit.Values{"cluster": r.Cluster.String(), "node": r.Node.String(), "version": r.Version.String(), "hash": r.Hash.String()}
	case rpc.JoinReply:
		if r.Cluster.IsZero() {
			return e
		}
		e.Target = string(r.Name)
		e.After = audit.Values{"cluster": r.Cluster.String(), "node": r.Node.String(), "version": r.Version.String()}
	case rpc.TrustReply:
		e.Before, e.After = audit.Values{"version": r.Previous.String()}, audit.Values{"version": r.Version.String()}
	}

	return e
}

func (m *member) auditServed(s rpc.Served) {
	if s.Method == rpc.MethodHooks.Name {
		return // each hook script gets its own audit entry instead
	}
	m.audit.Write(audit.Event{Act: audit.RPCServed, Caller: s.Caller, Op: s.Method, Version: s.Stamp.Version})
}

func (m *member) auditFork(f *candmap.ForkError) {
	m.audit.Write(audit.Event{
		Act:    audit.MapFork,
		Code:   cluster.CodeMapFork,
		Before: audit.Values{"hash": f.Held.Hash().String()},
		After:  audit.Values{"hash": f.Other.Hash().String()},
	})
}

func (m *member) auditStale(stale bool) {
	act := audit.MapFresh
	if stale {
		act = audit.MapStale
	}
	m.audit.Write(audit.Event{Act: act})
}

// auditView writes audit events for the differences between two views (a view is a map with its
// roster). It logs a new map, the resulting changes of access, and changed host keys or SSH ports.
func (m *member) auditView(ctx context.Context, old, next *candmap.View) {
	if next.Map != old.Map {
		e := audit.Event{Act: audit.MapAccepted, Caller: audit.CallerOf(ctx), Version: next.At(), After: mapValues(next)}
		if old.Map != nil {
			e.Before = mapValues(old)
			lost, got := difference(candidateNames(old), candidateNames(next))
			if lost != "" {
				e.Before["candidates_removed"] = lost
			}
			if got != "" {
				e.After["candidates_added"] = got
			}
		}

		m.audit.Write(e)
		m.auditAccessChanges(ctx)
	}

	if old.Roster == nil || next.Roster == nil || old.Roster == next.Roster {
		return
	}

	for _, n := range next.Roster.Nodes() {
		was := old.Roster.Node(n.UUID)
		if was == nil || (was.Ports.SSH == n.Ports.SSH && slices.EqualFunc(was.HostKeys, n.HostKeys, cluster.SSHKey.Equal)) {
			continue
		}

		m.audit.Write(audit.Event{
			Act:    audit.HostKeysChanged,
			Caller: audit.CallerOf(ctx),
			Target: string(n.Name),
			Before: hostValues(was),
			After:  hostValues(&n),
		})
	}
}

func hostValues(n *candmap.RosterNode) audit.Values {
	return audit.Values{"host_keys": fingerprints(n.HostKeys), "ssh_port": strconv.Itoa(int(n.Ports.SSH))}
}

func mapValues(v *candmap.View) audit.Values {
	out := audit.Values{"version": v.At().String(), "hash": v.Map.Hash.String()}
	if c := v.Map.Candidate(v.Map.Master); c != nil {
		out["master"] = string(c.Name)
	}
	return out
}

func candidateNames(v *candmap.View) []string {
	var names []string
	for _, c := range v.Map.Candidates {
		names = append(names, string(c.Name))
	}
	return names
}

// difference returns the strings that are only in a and those that are only in b, each as a
// comma-separated list.
func difference(a, b []string) (onlyA, onlyB string) {
	only := func(a, b []string) string {
		return strings.Join(slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) }), ",")
	}
	return only(a, b), only(b, a)
}

// fingerprints returns the comma-separated fingerprints of keys, in the format of "ssh-keygen -l".
func fingerprints(keys []cluster.SSHKey) string {
	var list []string
	for _, k := range keys {
		sum := sha256.Sum256(k.Blob)
		list = append(list, "SHA256:"+base64.RawStdEncoding.EncodeToString(sum[:]))
	}
	return strings.Join(list, ",")
}

func (m *member) auditKeys(ctx context.Context, act audit.Act, files []string, err error) {
	e := audit.Event{Act: act, Caller: audit.CallerOf(ctx), Target: string(m.name()), Count: int64(len(files))}
	m.audit.Write(e.Of(err))
}

// loggedAccess tracks who can log in to this node, as last written to the audit log. noded logs the
// complete list at startup and in each new file of the log. In between, it logs only the changes. So the
// list can be reconstructed even if older log files were deleted, or an earlier crash lost some lines.
type loggedAccess struct {
	mu            sync.Mutex
	people, nodes map[string]audit.Values // logged values, keyed by person or node name

	reopened     chan struct{} // wakes followAuditFile
	wasFailing   atomic.Bool   // the log could not be written at the last call of noteAuditRecovery
	keysDue      chan struct{} // wakes auditUnmanagedKeys
	needsKeyList atomic.Bool   // the last complete list still lacks the unmanaged keys
	keyChanges   atomic.Uint64 // the count of keyHealth.changes at the last call of checkUnmanagedKeys
}

// auditAllAccess writes to the audit log the complete list of people and nodes that can log in to this
// node. isFirstMap means that the node has just entered its cluster. In that case, each person is
// logged as newly added.
func (m *member) auditAllAccess(isFirstMap bool) {
	m.logged.mu.Lock()
	defer m.logged.mu.Unlock()

	v := m.view()
	begin := audit.Event{Act: audit.AccessListed}
	if v.Map == nil {
		begin.Outcome, begin.Code = audit.Failed, cluster.CodeNoMap
	}
	m.audit.Write(begin)

	m.logged.people = describePeople(v, m.id.Node, m.denied.List()...)
	m.logged.nodes = describeNodeKeys(v)
	for _, e := range compareAccess(audit.PersonChanged, nil, m.logged.people) {
		if !isFirstMap {
			e.Act, e.Op = audit.PersonListed, ""
		}
		m.audit.Write(e)
	}

	for _, e := range compareAccess(audit.NodeAccess, nil, m.logged.nodes) {
		e.Op = "listed"
		m.audit.Write(e)
	}

	m.logged.needsKeyList.Store(true)
	m.requestKeyRead()
}

// auditAccessChanges writes an audit event for each person and node whose SSH access to this node has
// changed since it was last logged.
func (m *member) auditAccessChanges(ctx context.Context) {
	m.logged.mu.Lock()
	defer m.logged.mu.Unlock()

	v := m.view()
	people := describePeople(v, m.id.Node, m.denied.List()...)
	nodes := describeNodeKeys(v)

	for _, e := range append(compareAccess(audit.PersonChanged, m.logged.people, people), compareAccess(audit.NodeAccess, m.logged.nodes, nodes)...) {
		caller := audit.CallerOf(ctx)
		caller.Person = e.Person
		e.Caller = caller
		e.Version = v.At()
		m.audit.Write(e)
	}

	m.logged.people, m.logged.nodes = people, nodes
}

// compareAccess returns an audit event for each name that was added, changed or removed between old and
// next, sorted by name.
func compareAccess(act audit.Act, old, next map[string]audit.Values) (events []audit.Event) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(next))
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		e := audit.Event{Act: act, Op: "changed", Target: name, Before: old[name], After: next[name]}
		switch {
		case maps.Equal(e.Before, e.After):
			continue
		case e.Before == nil:
			e.Op = "added"
		case e.After == nil:
			e.Op = "removed"
		}

		if act == audit.PersonChanged {
			e.Person = name
		}
		events = append(events, e)
	}

	return events
}

// describePeople returns the audit log values for each person whom v's map allows to log in to node,
// keyed by the person's name.
func describePeople(v *candmap.View, node cluster.NodeID, denials ...rpc.Denial) map[string]audit.Values {
	people := map[string]audit.Values{}
	if v.Map != nil {
		for _, p := range v.Map.ListPeopleOn(node) {
			people[p.Name] = describePerson(p, denials...)
			if v.Map.Person(p.Name) == nil {
				people[p.Name]["scoped"] = "yes"
			}
		}
	}
	return people
}

// describeNodeKeys returns the fingerprints of the nodes' SSH keys that v's map authorizes, keyed by
// node name.
func describeNodeKeys(v *candmap.View) map[string]audit.Values {
	nodes := map[string]audit.Values{}
	if v.Map != nil {
		for _, a := range sshd.Authorized(v.Map.Map) {
			nodes[string(v.Map.Candidate(a.Node).Name)] = audit.Values{"keys": fingerprints(a.Keys)}
		}
	}
	return nodes
}

// describePerson returns the audit log values for p's keys and their restrictions. Each key gets a
// separate value, because the audit log truncates long values.
func describePerson(p candmap.Person, denials ...rpc.Denial) audit.Values {
	values := audit.Values{}
	var denied []string
	for i, k := range p.SSH {
		name := fmt.Sprintf("key%d", i+1)
		values[name] = sshkeys.Fingerprint(k)
		if rpc.IsDenied(denials, values[name]) {
			denied = append(denied, name)
		}
		if options := p.Options.Find(k).String(); options != "" {
			values[name+"_options"] = options
		}
	}

	if len(denied) == len(p.SSH) {
		values["denied"] = "all"
	} else if len(denied) > 0 {
		values["denied"] = strings.Join(denied, ",")
	}

	if len(p.From) > 0 {
		values["from"] = strings.ReplaceAll(strings.Trim(fmt.Sprint(p.From), "[]"), " ", ",")
	}
	if !p.Until.IsZero() {
		values["until"] = p.Until.UTC().Format(time.RFC3339)
	}

	return values
}
