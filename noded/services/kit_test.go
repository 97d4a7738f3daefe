package services

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/pki"
	"rolekey/pki/services"
	"rolekey/rpc"
)

var (
	self    = Self{Node: cluster.NodeID{1}, Incarnation: 1}
	errDown = errors.New("the master is down")
	errDisk = errors.New("no space left on device")
)

// world is the cluster as its master knows it, and the map that this node holds.
type world struct {
	t *testing.T

	mu       sync.Mutex
	roots    map[string][]*services.Root // by authority; the first one issues
	revoked  map[string]*grants.Revocations
	grants   []grants.Grant
	values   map[string]string // of secrets and files
	name     cluster.Name
	want     Want
	down     bool
	refuses  bool          // to issue certificates
	lose     int           // how many answers are lost
	ahead    time.Duration // of the master's clock
	asked    int           // for grants
	issues   int
	request  string // of the newest issue
	answer   [][]byte
	answered time.Time // when answer was issued
	changed  func()
	issued   func() // after each issue
}

func newWorld(t *testing.T) *world {
	w := &world{
		t: t, roots: map[string][]*services.Root{}, revoked: map[string]*grants.Revocations{}, values: map[string]string{}, name: "db1.example",
		want: Want{Known: true, Master: cluster.NodeID{9}}, changed: func() {}, issued: func() {},
	}
	w.addRoot("ca")
	return w
}

func (w *world) addRoot(authority string) {
	w.t.Helper()
	r, err := services.NewRoot(authority, "cluster.example", time.Now())
	if err != nil {
		w.t.Fatal(err)
	}
	w.roots[authority] = append(w.roots[authority], r)
	if w.revoked[authority] == nil {
		w.revoked[authority] = &grants.Revocations{Number: 1, Updated: time.Now().UTC().Truncate(time.Second), Serials: []grants.Serial{}}
	}
}

// change changes the state, and delivers the map that follows from it.
func (w *world) change(do func()) {
	w.mu.Lock()
	if do != nil {
		do()
	}
	list, trust := w.list(), w.trust()
	w.want.List, w.want.Trust = list.Digest(), trust.Digest()
	changed := w.changed
	w.mu.Unlock()
	changed()
}

func (w *world) wanted() Want {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.want
}

func (w *world) list() *grants.List {
	l := &grants.List{Node: self.Node, Incarnation: self.Incarnation, Name: w.name, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")}, Items: []*grants.Item{}}
	slices.SortFunc(w.grants, func(a, b grants.Grant) int { return strings.Compare(a.Name, b.Name) })
	for _, g := range w.grants {
		i := &grants.Item{Name: g.Name, Group: g.Group, Reload: g.Reload, Restart: g.Restart, Trust: g.Trust, Certificate: g.Certificate, Secret: g.Secret, File: g.File, Verbatim: g.Verbatim}
		i.Trust, i.ShortName = g.Trust, g.ShortName
		if g.Certificate != nil {
			i.Issuer = cluster.DigestOf(w.roots[g.Certificate.Authority][0].Cert.Raw)
		} else if v, ok := w.values[g.Secret+g.File]; ok {
			i.Value = grants.Commitment(salt(v), []byte(v))
		}
		l.Items = append(l.Items, i.Sealed())
	}
	return l
}

func salt(v string) []byte { s := sha256.Sum256([]byte("salt" + v)); return s[:] }

func (w *world) trust() *grants.Trust {
	t := new(grants.Trust)
	for _, name := range slices.Sorted(maps.Keys(w.roots)) {
		a := grants.Authority{Name: name, Revoked: *w.revoked[name]}
		for _, r := range w.roots[name] {
			a.Roots = append(a.Roots, r.Cert.Raw)
		}
		t.Authorities = append(t.Authorities, a)
	}
	return t
}

// lost reports whether the network fails, after the master has done its work.
func (w *world) lost() error {
	if w.lose > 0 {
		w.lose--
		return errDown
	}
	return nil
}

// Grants implements Master.
func (w *world) Grants(ctx context.Context, master cluster.NodeID, r rpc.GrantsRequest) (reply rpc.GrantsReply, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.down || ctx.Err() != nil || master != w.want.Master {
		return reply, errDown
	}
	w.asked++
	reply.List, reply.Trust = *w.list(), *w.trust()
	for _, a := range reply.Trust.Authorities {
		var lists [][]byte
		for _, root := range w.roots[a.Name] {
			der, err := root.CRL(a.Revoked, time.Time{})
			if err != nil {
				return reply, err
			}
			lists = append(lists, der)
		}
		reply.CRLs = append(reply.CRLs, rpc.GrantCRLs{Lists: lists})
	}
	for _, i := range reply.List.Items {
		if v := w.values[i.Secret+i.File]; !i.Value.IsZero() && !slices.Contains(r.Have, i.Value) {
			reply.Values = append(reply.Values, rpc.GrantValue{Salt: salt(v), Value: []byte(v)})
		}
	}
	if err := w.lost(); err != nil {
		return rpc.GrantsReply{}, err
	}
	return overTheWire(w.t, reply), nil
}

// Certificates implements Master. A repeated request has the same answer, unless that is dated in the
// future.
func (w *world) Certificates(ctx context.Context, master cluster.NodeID, r rpc.GrantCertsRequest) (reply rpc.GrantCertsReply, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	list := w.list()
	if w.down || w.refuses || ctx.Err() != nil || master != w.want.Master || r.List != list.Digest() {
		return reply, errDown
	}
	text, _ := json.Marshal(r) // plain values marshal
	now := time.Now().Add(w.ahead)
	if string(text) != w.request || grants.IsDatedAhead(w.answered, now) {
		w.issues++
		w.request, w.answer, w.answered = string(text), nil, now
		for _, q := range r.Requests {
			w.answer = append(w.answer, w.issue(list, q))
		}
		w.issued()
	}
	return rpc.GrantCertsReply{Certificates: w.answer, Time: now}, w.lost()
}

func (w *world) issue(list *grants.List, q rpc.GrantCSR) []byte {
	csr, err := pki.ParseCSR(q.CSR)
	if err != nil {
		w.t.Fatal(err)
	}
	item := list.Item(q.Grant)
	request := services.RequestFor(list, item)
	request.Serial, request.PublicKey = grants.SerialOf(self.Node, self.Incarnation, uint64(w.issues), q.Grant), csr.PublicKey
	der, err := w.roots[item.Authority()][0].Issue(request, time.Now().Add(w.ahead))
	if err != nil {
		w.t.Fatal(err)
	}
	return der
}

func overTheWire[T any](t *testing.T, v T) (out T) {
	t.Helper()
	text, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(text, &out)
	}
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// disk is a disk in memory, with the units whose files it has.
type disk struct {
	mu      sync.Mutex
	files   map[string]map[string][]byte
	step    func(what string) error // before each change
	writes  int
	due     map[string]int  // reloads, by unit
	held    map[string]int  // changes of files that are under way, by unit
	unread  map[string]bool // units that have not seen a change
	damaged map[string]bool
	noGroup string // that does not exist
	broken  string // a grant whose files cannot be read
}

func newDisk() *disk {
	return &disk{files: map[string]map[string][]byte{}, due: map[string]int{}, held: map[string]int{}, unread: map[string]bool{}, damaged: map[string]bool{}, step: func(string) error { return nil }, noGroup: "nobody-has-it"}
}

func (d *disk) Put(grant, group string, files map[string][]byte) (bool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.groupError(group); err != nil {
		return false, err
	}
	if maps.EqualFunc(d.files[grant], files, bytes.Equal) && !d.damaged[grant] {
		return false, nil
	}
	if err := d.step("put " + grant); err != nil {
		return false, err
	}
	d.writes++
	d.files[grant] = maps.Clone(files)
	d.unread[grant+".service"] = true
	delete(d.damaged, grant)
	return true, d.step("after put " + grant)
}

func (d *disk) groupError(group string) error {
	if group != "" && group == d.noGroup {
		return cluster.Errorf(cluster.CodeNotFound, "there is no group %s", group)
	}
	return nil
}

func (d *disk) Ready(_, group string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.groupError(group)
}

func (d *disk) Remove(grant string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.step("remove " + grant); err != nil {
		return err
	}
	if d.files[grant] != nil {
		d.unread[grant+".service"] = true
	}
	delete(d.files, grant)
	return d.step("after remove " + grant)
}

func (d *disk) Files(grant string) (map[string][]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if grant == d.broken {
		return nil, errDisk
	}
	return maps.Clone(d.files[grant]), nil
}

func (d *disk) Names() ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.files)), nil
}

func (d *disk) Problems(grant, _ string) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.damaged[grant] {
		return []string{"was changed by somebody else"}
	}
	return nil
}

func (d *disk) Hold(units ...string) (func(bool), error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.step("hold"); err != nil {
		return nil, err
	}
	for _, u := range units {
		d.held[u]++
	}
	return func(bool) {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.step("release") != nil {
			return // noded is dead
		}
		for _, u := range units {
			d.held[u]--
		}
	}, nil
}

// boot is what happens when noded starts again after a crash: units are reloaded whose files it
// was changing.
func (d *disk) boot() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.step = func(string) error { return nil }
	for u, n := range d.held {
		if n > 0 {
			d.unread[u] = false
		}
	}
	clear(d.held)
}

func (d *disk) Need(units ...string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.step("need"); err != nil {
		return err
	}
	for _, u := range units {
		d.due[u]++
		d.unread[u] = false
	}
	return nil
}

func (d *disk) Only(...string)              {}
func (d *disk) Tried(context.Context) error { return nil }
func (d *disk) State() []rpc.UnitReport     { return []rpc.UnitReport{} }

// file returns a file of a grant; "" if there is none.
func (d *disk) file(grant, name string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return string(d.files[grant][name])
}

func (d *disk) setStep(do func(string) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.step = do
}

// node is this machine: a disk, and a follower that may be started again.
type node struct {
	*Follower
	w    *world
	d    *disk
	note string
	stop func()
}

func newNode(t *testing.T, w *world) *node {
	n := &node{w: w, d: newDisk(), note: filepath.Join(t.TempDir(), "grants.json"), stop: func() {}}
	return n
}

// start starts a follower on what the disk has.
func (n *node) start() {
	n.stop()
	n.run(Config{
		Self: self, Files: n.d, Units: n.d, Master: n.w, Note: n.note, Want: n.w.wanted, News: new(task.Bell), Now: time.Now,
		Log: zap.NewNop(), Audit: audit.New(audit.Config{Path: n.note + ".audit", Daemon: "noded"}),
	})
}

func (n *node) run(cfg Config) {
	n.Follower = New(cfg)
	n.w.mu.Lock()
	n.w.changed = n.Look
	n.w.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { defer close(ended); _ = n.Run(ctx) }()
	n.stop = func() { cancel(); <-ended; n.stop = func() {} }
}

// settled waits until the files follow the map, in every respect.
func (n *node) settled(t *testing.T) rpc.GrantsReport {
	t.Helper()
	want := n.w.wanted()
	ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
	defer cancel()
	r := n.AwaitFiles(ctx, rpc.GrantsSettleRequest{List: want.List, Trust: want.Trust, Full: true})
	if ctx.Err() != nil {
		t.Fatalf("the files do not follow the map: %+v", r)
	}
	return r
}

// inTime runs a test in virtual time, on a node that has started.
func inTime(t *testing.T, do func(t *testing.T, w *world, n *node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		n := newNode(t, w)
		n.start()
		defer func() { n.stop() }()
		do(t, w, n)
	})
}

func certGrant(name string) grants.Grant {
	return grants.Grant{Name: name, Reload: name + ".service", Certificate: &grants.Certificate{
		Authority: "ca", Use: []string{grants.UseServer}, Names: []string{grants.TemplateName, grants.TemplateAddresses}, Seconds: 30 * 24 * 3600,
	}}
}
