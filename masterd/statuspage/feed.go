package statuspage

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

// Intervals of the Feed. buildEvery is the minimum time between two builds of the page's data. The data
// includes the expiry of the nodes' leases, which changes constantly. If nothing else has changed,
// updates are sent at the longer interval leasesEvery.
const (
	buildEvery  = 400 * time.Millisecond
	leasesEvery = 5 * time.Second
)

// Feed builds the data of the status page on demand, at most every buildEvery, and encodes it once for
// all browsers. Its methods may be called concurrently.
type Feed struct {
	facts func() (*Facts, error)
	now   func() time.Time // real clock, used to limit how often the data is rebuilt

	mu     sync.Mutex
	built  time.Time
	sent   time.Time // when the field news last received new data
	steady string    // the last data without its constantly changing times, to detect changes
	news   News

	// ownsNames is true if the last known state has no Ganeti, so that the names gnt-cluster, gnt-node
	// and gnt-job mean Rolekey's programs.
	ownsNames bool
}

// NewFeed returns a Feed. Each time the Feed rebuilds the page's data, it calls the given function to
// collect the input.
func NewFeed(facts func() (*Facts, error)) *Feed { return &Feed{facts: facts, now: time.Now} }

// News holds one version of the status page's data, encoded as JSON. It must not be modified.
type News struct {
	Serial  uint64 // increases with each new version
	Logins  string // changes whenever somebody may have lost access to the page
	Trouble bool   // the data is unavailable, and the JSON gives the reason instead
	admin   []byte
	reader  []byte
}

// For returns the JSON that a caller with this permission may see.
func (n *News) For(p cluster.Permission) []byte {
	if p.Allows(cluster.PermissionAdmin) {
		return n.admin
	}
	return n.reader
}

// Trouble explains why the data of the status page is unavailable.
type Trouble struct {
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
}

// News returns the newest data of the status page. It first rebuilds the data if the last build was at
// least buildEvery ago.
func (f *Feed) News() News {
	f.mu.Lock()
	defer f.mu.Unlock()

	now := f.now()
	if !f.built.IsZero() && now.Sub(f.built) < buildEvery {
		return f.news
	}

	f.built = now
	facts, err := f.facts()
	if err != nil {
		f.trouble(err)
		return f.news
	}

	f.ownsNames = facts.State.Ganeti == nil
	s := Build(facts)
	steady, err := json.Marshal(s.steady())
	if err != nil {
		f.trouble(err)
		return f.news
	}

	f.news.Logins = logins(facts.State, facts.Now)
	if string(steady) == f.steady && now.Sub(f.sent) < leasesEvery {
		return f.news
	}

	f.steady = string(steady)
	f.sent = now
	f.publish(false, s, s.ForReaders())
	return f.news
}

func (f *Feed) trouble(err error) {
	t := Trouble{Message: err.Error(), Hint: cluster.HintOf(err)}
	if text := fmt.Sprint(t); text != f.steady {
		f.steady = text
		f.publish(true, t, t)
	}
}

func (f *Feed) publish(trouble bool, admin, reader any) {
	a, errA := json.Marshal(admin)
	r, errR := json.Marshal(reader)
	if errA != nil || errR != nil {
		trouble = true
		a = []byte(`{"message":"the data cannot be encoded"}`)
		r = a
	}

	// Any text of the page may name a command, so the names are rewritten in the encoded data.
	if !f.ownsNames {
		a = []byte(finding.ExpandCommandNames(string(a)))
		r = []byte(finding.ExpandCommandNames(string(r)))
	}
	f.news = News{Serial: f.news.Serial + 1, Logins: f.news.Logins, Trouble: trouble, admin: a, reader: r}
}

// steady returns a copy of s without the timestamps that change constantly, so that two copies can be
// compared for relevant changes.
func (s *Status) steady() *Status {
	out := *s
	out.Now = time.Time{}
	out.Nodes = slices.Clone(s.Nodes)
	for i := range out.Nodes {
		out.Nodes[i].Lease = nil
	}
	if s.Connections != nil {
		out.Connections = new(*s.Connections)
		out.Connections.AsOf = time.Time{}
	}
	return &out
}
