package noded

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// loggedAccess is who can log in to this node according to its audit log. The log has a complete list
// from each start and each rotation, and the changes in between. So a reader depends neither on
// deleted files nor on lines that an earlier crash has lost.
type loggedAccess struct {
	mu            sync.Mutex
	people, nodes map[string]audit.Values // by name
	listed        chan struct{}           // wakes auditUnmanagedKeys
}

// auditAllAccess writes a complete list. The first map of a node adds everybody.
func (m *member) auditAllAccess(isFirstMap bool) {
	m.logged.mu.Lock()
	defer m.logged.mu.Unlock()
	v, begin := m.view(), audit.Event{Act: audit.AccessListed}
	if v.Map == nil {
		begin.Outcome, begin.Code = audit.Failed, cluster.CodeNoMap
	}
	m.audit.Write(begin)
	m.logged.people, m.logged.nodes = describePeople(v, m.id.Node, m.denied.List()...), describeNodeKeys(v)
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
	poke(m.logged.listed)
}

// auditAccessChanges writes a line for each person and node whose access differs from the log.
func (m *member) auditAccessChanges(ctx context.Context) {
	m.logged.mu.Lock()
	defer m.logged.mu.Unlock()
	v := m.view()
	people, nodes := describePeople(v, m.id.Node, m.denied.List()...), describeNodeKeys(v)
	for _, e := range append(compareAccess(audit.PersonChanged, m.logged.people, people), compareAccess(audit.NodeAccess, m.logged.nodes, nodes)...) {
		caller := audit.CallerOf(ctx)
		caller.Person = e.Person
		e.Caller, e.Version = caller, v.At()
		m.audit.Write(e)
	}
	m.logged.people, m.logged.nodes = people, nodes
}

// auditUnmanagedKeys completes each list with the keys that Rolekey did not install. It runs on its
// own, because it waits for sshd and the disk.
func (m *member) auditUnmanagedKeys(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-m.logged.listed:
		}
		found := m.ssh.RootKeys(ctx)
		for _, k := range found.Keys {
			if !k.Refuses {
				m.audit.Write(audit.Event{Act: audit.UnmanagedKey, Target: fmt.Sprintf("%s:%d", k.File, k.Line), After: describeUnmanagedKey(k)})
			}
		}
		if isIncomplete := len(found.Problems)+len(found.Sources) > 0; isIncomplete {
			m.audit.Write(audit.Event{Act: audit.UnmanagedKey, Outcome: audit.Failed})
		}
	}
}

// compareAccess returns the events that lead from one list to another, sorted by name.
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

// describePeople returns what a map says about each person who logs in to a node, by name.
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

// describeNodeKeys returns the keys with which a map lets nodes log in, by name.
func describeNodeKeys(v *candmap.View) map[string]audit.Values {
	nodes := map[string]audit.Values{}
	if v.Map != nil {
		for _, a := range sshd.Authorized(v.Map.Map) {
			nodes[string(v.Map.Candidate(a.Node).Name)] = audit.Values{"keys": fingerprints(a.Keys)}
		}
	}
	return nodes
}

func describeUnmanagedKey(k rpc.RootKey) audit.Values {
	values := audit.Values{"key": sshkeys.Fingerprint(k.Key), "comment": k.Comment}
	if len(k.Options) > 0 {
		values["options"] = strings.Join(k.Options, ",")
	}
	if !k.Expires.IsZero() {
		values["until"] = k.Expires.Format(time.RFC3339)
	}
	return values
}

// describePerson gives each key a value of its own, because the audit log cuts long values.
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
