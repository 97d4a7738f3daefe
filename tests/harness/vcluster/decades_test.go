package vcluster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/jobs"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// life25 is a cluster that runs for some minutes every few weeks, for 25 years.
type life25 struct {
	*Cluster
	away  map[*Node]absence
	quiet bool // no node joins or leaves, so no node may be refused

	authority []byte
	renewals  int // changes of the authority
	trusted   int // nodes that needed the help of local root
	readded   int
	failovers int
	returns   int
	first     map[string]time.Time // refusals in this quiet time: which node was refused, by which node, and why
	refused   []string
}

type absence struct {
	until     time.Duration
	authority []byte // the time when it left
}

// TestDecades: certificates and the authority are renewed automatically, while machines are down
// for months, roles change and masters die. At the end everything is valid, and no node trusts old
// keys or certificates.
func TestDecades(t *testing.T) {
	suite.Require(t, suite.Systems)
	histories := 1
	if every {
		histories = 4
	}
	for i := range histories {
		t.Run(fmt.Sprint(i+1), func(t *testing.T) {
			Run(t, 5, Options{Lease: time.Minute}, func(t *testing.T, c *Cluster) {
				l := &life25{Cluster: c, away: map[*Node]absence{}}
				c.logs.tap = l.hear
				for c.Now() < 25*year {
					l.weeks()
				}
				for len(l.away) > 0 {
					for n := range l.away {
						l.back(n)
					}
				}
				l.fresh()
				t.Logf("history %d: %d authorities, %d returns of which %d by local root's word and %d readded, %d failovers",
					i+1, l.renewals+1, l.returns, l.trusted, l.readded, l.failovers)
				if l.renewals == 0 || l.returns == 0 || l.failovers == 0 {
					t.Error("something was not tried")
				}
				if len(l.refused) > 0 {
					t.Errorf("%d calls were refused for long while nothing happened: %s", len(l.refused), l.refused[0])
				}
			})
		})
	}
}

// forLong is how long a node may be refused while a map is spreading. Two nodes that renew at the
// same moment each have a newer certificate than the other's map lists.
const forLong = 3 * time.Second

// hear records nodes that are refused for too long, although the cluster must know them.
func (l *life25) hear(line string) {
	if !l.quiet || !strings.Contains(line, "rpc refused") {
		return
	}
	for _, code := range []cluster.Code{cluster.CodeNoCertificate, cluster.CodeIdentityMismatch, cluster.CodeNotInRoster, cluster.CodeNotInMap, cluster.CodeNotMaster} {
		if !strings.Contains(line, "reason:"+string(code)) {
			continue
		}
		_, about, _ := strings.Cut(line, " ") // the text after the time
		about, _, _ = strings.Cut(about, " remote:")
		if at, again := l.first[about]; !again {
			l.first[about] = time.Now()
		} else if time.Since(at) > forLong {
			l.refused = append(l.refused, line)
		}
	}
}

// listen starts or ends a quiet time, in which no node may be refused for long.
func (l *life25) listen(quiet bool) {
	l.logs.mu.Lock() // the callers of hear hold this, too
	defer l.logs.mu.Unlock()
	l.first, l.quiet = map[string]time.Time{}, quiet
}

// weeks lets some weeks pass, and then causes an event.
func (l *life25) weeks() {
	l.t.Helper()
	l.off(time.Duration(45+l.rand.IntN(90)) * day)
	l.Settle()
	l.listen(true)
	l.Await(10*time.Minute, l.young)
	l.listen(false)
	st, err := l.State()
	l.must(err)
	if !bytes.Equal(st.CA.Cert, l.authority) {
		if l.authority != nil {
			l.renewals++
		}
		l.authority = st.CA.Cert
	}
	for n, a := range l.away {
		if l.Now() > a.until {
			l.back(n)
		}
	}
	switch l.rand.IntN(8) {
	case 0, 1:
		l.leave()
	case 2:
		l.failover()
	case 3:
		l.move()
	}
}

// leave switches a machine off for months. At most one candidate is off, so that the others can
// elect a master.
func (l *life25) leave() {
	st, err := l.State()
	l.must(err)
	candidate := func(n *Node) bool { return st.Node(n.ID).Flags.MasterCandidate }
	n := l.Nodes[l.rand.IntN(len(l.Nodes))]
	for o := range l.away {
		if candidate(o) && candidate(n) {
			return
		}
	}
	if n.Up() && len(l.away) < 2 {
		n.Stop()
		l.away[n] = absence{l.Now() + time.Duration(30+l.rand.IntN(300))*day, st.CA.Cert}
		l.Settle()
	}
}

// back switches the machine on again. It adds the node again if the authority was changed
// meanwhile, and the node was off for longer than such a change waits.
func (l *life25) back(n *Node) {
	l.t.Helper()
	a := l.away[n]
	delete(l.away, n)
	l.returns++
	l.Await(10*time.Minute, l.renewedDue)
	st, err := l.State()
	l.must(err)
	if bytes.Equal(a.authority, st.CA.Cert) || slices.ContainsFunc(st.CA.Roots(), func(der []byte) bool { return bytes.Equal(der, a.authority) }) {
		if l.wake(n) {
			l.trusted++
		}
		return
	}
	l.readded++
	l.readd(n)
}

// readd adds a node again that was off for too long. The administrator tells it that the cluster
// works without its copy of the state, which it may not learn from nodes with new certificates.
func (c *Cluster) readd(away *Node) {
	c.t.Helper()
	c.Must(Remove(away))
	away.Start()
	c.Await(Limit, func() error {
		return away.local.Do(c.t.Context(), "POST", rpc.LocalLeave, rpc.LeaveRequest{Certain: true}, nil)
	})
	c.Join(away)
	c.Settle()
}

// renewedDue returns nil if the master has nothing to renew. After a power cut of some weeks, it
// soon ends the trust in a former authority that has waited long enough for absent nodes.
func (c *Cluster) renewedDue() error {
	st, err := c.State()
	if err != nil {
		return err
	}
	if jobs.CertsDue(st, time.Now(), func(id cluster.NodeID) bool { return c.ByID(id).Up() }, true) {
		return errors.New("certificates or authorities are due for renewal")
	}
	return idle(st)
}

// failover kills the master, or gives its role to another node.
func (l *life25) failover() {
	l.t.Helper()
	old := l.Master()
	if l.rand.IntN(2) == 0 && len(l.Up()) == len(l.Nodes) {
		old.Stop()
		l.Await(Limit, func() error { _, err := l.one(); return err })
		old.Start()
		l.Settle()
	} else {
		for _, n := range l.Up() {
			if _, err := n.failover(""); err == nil {
				break
			}
		}
	}
	l.Settle()
	if l.Master() != old {
		l.failovers++
	}
}

// move gives a candidate's role to another node.
func (l *life25) move() {
	l.t.Helper()
	st, err := l.State()
	l.must(err)
	var from, to *Node
	for _, n := range l.Up() {
		switch in := st.Node(n.ID); {
		case n == l.Master():
		case in.Flags.MasterCandidate:
			from = n
		default:
			to = n
		}
	}
	if from == nil || to == nil {
		return
	}
	l.Must(Candidate(to, true))
	l.Must(Candidate(from, false))
	l.Settle()
}

// fresh checks the final state: no renewal is due or unfinished, and nothing old is left.
func (l *life25) fresh() {
	l.t.Helper()
	l.Settle()
	l.Await(20*time.Minute, func() error { return errors.Join(l.young(), l.renewedAll()) })
	st, err := l.State()
	l.must(err)
	ca, err := pki.ParseCertDER(st.CA.Cert)
	l.must(err)
	if left := time.Until(ca.NotAfter); left < pki.LifetimeCA/3 {
		l.t.Errorf("the authority ends in %v", left)
	}
	l.Await(5*time.Minute, l.checkNothingPending)
	if text := l.found(); text != "" {
		l.t.Errorf("verify finds:\n%s", text)
	}
	pins := map[cluster.Digest]bool{}
	for _, p := range l.pins() {
		if pins[p] {
			l.t.Errorf("pin %s is listed twice", p.Short())
		}
		pins[p] = true
	}
	for _, n := range st.SortedNodes() {
		if n.Flags.Offline || !n.Joined || len(n.Certs.Server) == 0 {
			l.t.Errorf("%s: not a whole member", n.Name)
		}
	}
}
