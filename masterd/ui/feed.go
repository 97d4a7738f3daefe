package ui

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
)

// Times of the feed. The page shows how long leases run, and nodes renew them all the time. So
// a change of leases alone is sent only every leasesEvery.
const (
	buildEvery  = 400 * time.Millisecond
	leasesEvery = 5 * time.Second
)

// Feed makes the data when somebody wants it, at most every buildEvery, and encodes it once for
// all. Its methods may be called concurrently.
type Feed struct {
	facts func() (*Facts, error)
	now   func() time.Time // real time, to limit the work

	mu     sync.Mutex
	built  time.Time
	sent   time.Time // when the data was encoded last
	steady string    // the data without what changes all the time
	news   News
}

// NewFeed makes a feed from a function that collects the facts.
func NewFeed(facts func() (*Facts, error)) *Feed { return &Feed{facts: facts, now: time.Now} }

// News is the newest data, encoded. It must not be changed.
type News struct {
	Serial  uint64 // counts the changes
	Logins  string // changes whenever somebody may have lost the access
	Trouble bool   // the data cannot be known now; the JSON says why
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

// Trouble says why there is no data.
type Trouble struct {
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
}

// News returns the newest data.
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
	f.news = News{Serial: f.news.Serial + 1, Logins: f.news.Logins, Trouble: trouble, admin: a, reader: r}
}

// steady returns the data without times that change all the time.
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
