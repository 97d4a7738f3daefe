package access

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// entrance is a way in which a key gives access to root's account.
type entrance string

const (
	managedLine       entrance = "Rolekey's line"
	handWrittenLine   entrance = "hand-written line of root"
	accountLine       entrance = "line in an account with sudo"
	keyCommand        entrance = "key command"
	rootConnection    entrance = "connection to root"
	accountConnection entrance = "connection to an account with sudo"
)

// plantedKey is a key at an entrance that Rolekey does not manage.
type plantedKey struct {
	entrance entrance
	key      cluster.SSHKey
}

// machine is what a node really accepts, whatever the master knows.
type machine struct {
	managed map[string]time.Time // the expiry of each of Rolekey's lines, by fingerprint
	lost    map[string]bool      // the keys that only earlier maps have listed
	planted []plantedKey
}

func newMachine() *machine { return &machine{lost: map[string]bool{}} }

// accepts reports whether a key gets in by an entrance at a time.
func (m *machine) accepts(key cluster.SSHKey, by entrance, now time.Time) bool {
	if by == managedLine {
		return now.Before(m.managed[key.Fingerprint()])
	}
	return slices.ContainsFunc(m.planted, func(p plantedKey) bool { return p.entrance == by && p.key.Equal(key) })
}

// enforceMap rewrites Rolekey's lines, and ends root's connections whose key is lost.
func (m *machine) enforceMap(head *candmap.Map, now time.Time) {
	next := map[string]time.Time{}
	for _, p := range head.People {
		expiry := now.Add(head.PeopleLease())
		if !p.Until.IsZero() && p.Until.Before(expiry) {
			expiry = p.Until
		}
		next[p.SSH[0].Fingerprint()] = expiry
	}
	for _, c := range head.Candidates {
		next[c.SSH[0].Fingerprint()] = now.Add(head.SSHLease())
	}

	for key := range m.managed {
		m.lost[key] = true
	}
	maps.DeleteFunc(m.lost, func(key string, _ bool) bool { return now.Before(next[key]) })
	m.managed = next

	m.planted = slices.DeleteFunc(m.planted, func(p plantedKey) bool {
		return p.entrance == rootConnection && m.lost[p.key.Fingerprint()]
	})
}

// makeReport returns the report that noded would send. noded lists all lines and connections of root
// and of an account with sudo, but offers only the lost keys to sshd.
func (m *machine) makeReport(now time.Time) rpc.AccessReport {
	r := rpc.AccessReport{Search: &rpc.KeySearch{}}
	isAccepted := map[string]bool{}

	for i, p := range m.planted {
		key := p.key.Fingerprint()
		inAccount := rpc.AccountKey{Account: "deploy", Key: key, Privilege: "group sudo"}

		switch p.entrance {
		case handWrittenLine:
			r.RootKeys.Keys = append(r.RootKeys.Keys, rpc.RootKey{Key: p.key, File: "/root/.ssh/authorized_keys", Line: i + 1})
			isAccepted[key] = true
		case keyCommand:
			r.RootKeys.OtherKeys = true
			r.RootKeys.Sources = []string{"AuthorizedKeysCommand /usr/bin/keys"}
			isAccepted[key] = true
		case rootConnection:
			from := netip.AddrPortFrom(statetest.Addr(3), 50000)
			r.Logins.Connections = append(r.Logins.Connections, rpc.SSHConnection{PID: 70, Key: key, From: from, Since: now})
		case accountLine:
			inAccount.File, inAccount.Line = "/home/deploy/.ssh/authorized_keys", 1
			r.Search.Accounts = append(r.Search.Accounts, inAccount)
		case accountConnection:
			inAccount.PID = 71
			r.Search.Accounts = append(r.Search.Accounts, inAccount)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(m.lost)) {
		offer := rpc.KeyOffer{Key: key, Refused: true}
		if isAccepted[key] {
			offer = rpc.KeyOffer{Key: key, AcceptedBy: "0.0.0.0:22"}
		}
		r.Search.Offers = append(r.Search.Offers, offer)
	}
	return r
}

// model has the machines of a world beside the master's knowledge of them.
type model struct {
	*world
	machines map[int]*machine
	given    map[string]bool // the people who have ever had access
}

func newModel(w *world) *model {
	m := &model{w, map[int]*machine{}, map[string]bool{"alice": true, "bob": true}}
	for i := 1; i <= 4; i++ {
		m.machines[i] = newMachine()
		m.deliver(i)
	}
	return m
}

// deliver gives a machine the newest map without the master's knowledge.
func (m *model) deliver(i int) { m.machines[i].enforceMap(m.S.HeadMap(), m.Now) }

// ask gives a machine the newest map, and the master its report.
func (m *model) ask(i int) {
	m.deliver(i)
	m.report(i, m.machines[i].makeReport(m.Now))
}
