package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// GrantsChange replaces the description of the grants.
type GrantsChange struct {
	Text   string
	Config grants.Config
	New    []NewRoot      // of each authority that does not exist yet
	Was    cluster.Digest // of the text that it replaces
}

// NewRoot is a new certificate of an authority, with its key.
type NewRoot struct {
	Authority string
	Cert      []byte         // DER
	Key       cluster.Secret // PKCS#8, DER
}

type newRootWire struct {
	Authority string `json:"authority"`
	Cert      []byte `json:"cert"`
	Key       []byte `json:"key"`
}

type grantsWire struct {
	Text   string         `json:"text"`
	Config grants.Config  `json:"config"`
	New    []newRootWire  `json:"new,omitempty"`
	Was    cluster.Digest `json:"was"`
}

func revealRoots(roots []NewRoot) (out []newRootWire) {
	for _, r := range roots {
		out = append(out, newRootWire{r.Authority, r.Cert, r.Key.Reveal()})
	}
	return out
}

func (c GrantsChange) wire() any { return grantsWire{c.Text, c.Config, revealRoots(c.New), c.Was} }

func (c *grantsWire) level() int {
	if slices.ContainsFunc(c.Config.Grants, func(g grants.Grant) bool { return g.AlsoTrust != "" || g.Check != "" }) {
		return LevelEvidence
	}
	if c.Config.IsExtended() {
		return LevelServices
	}
	return LevelGrants
}

// GrantsText returns the description of the grants as root wrote it.
func (s *State) GrantsText() string {
	if s.Grants == nil {
		return ""
	}
	return s.Grants.Text
}

func (c *grantsWire) apply(d *draft) error {
	if cluster.DigestOf([]byte(d.GrantsText())) != c.Was {
		return conflict("the grants were changed meanwhile").WithHint("gnt-cluster grants show prints them; then repeat the command")
	}
	if len(c.Text) > grants.MaxText {
		return cluster.Errorf(cluster.CodeTooLarge, "grants: %d bytes, the limit is %d", len(c.Text), grants.MaxText)
	}
	if err := c.Config.Check(); err != nil {
		return badFormat("%v", err)
	}
	before := *d.State
	d.ownGrants()
	g := d.Grants
	d.moveGrants(&c.Config)
	g.Text = c.Text
	g.Config = c.Config
	g.catalog = nil
	d.mapped = true
	g.Renewals = dropRecords(g.Renewals, func(r GrantRenewal) bool { return g.Config.Grant(r.Grant) == nil })
	if err := g.followAuthorities(c.New, d.now); err != nil {
		return err
	}
	d.followReplacedSecrets(before.Grants)
	return d.checkSubjects(&before)
}

// lastEnd returns when the last certificate that was issued to any node or person ends.
func (s *State) lastEnd() time.Time {
	last := s.Grants.findPeopleEnd()
	for _, n := range s.Nodes {
		if n.Issued == nil {
			continue
		}
		for _, span := range n.Issued.Live {
			if span.Until.After(last) {
				last = span.Until
			}
		}
	}
	return last
}

// moveGrants remembers the authorities that grants had before, until their last certificate ends.
func (d *draft) moveGrants(next *grants.Config) {
	g := d.Grants
	until := d.lastEnd()
	keep := d.findLastKeep()
	moved := slices.Clone(g.Moved)
	for _, old := range g.Config.Grants {
		n := next.Grant(old.Name)
		if old.Certificate == nil || n == nil || n.Certificate == nil || n.Certificate.Authority == old.Certificate.Authority {
			continue // nothing was moved, or what was issued is revoked
		}
		moved = slices.DeleteFunc(moved, func(m MovedGrant) bool { return m.Grant == old.Name && m.Authority == old.Certificate.Authority })
		moved = append(moved, MovedGrant{old.Name, old.Certificate.Authority, until, keep})
	}
	g.Moved = slices.DeleteFunc(moved, func(m MovedGrant) bool { return d.mayPrune(m.Until, m.Keep, d.now) })
}

// followAuthorities keeps the authorities that the description names, and adds new ones.
func (g *Grants) followAuthorities(fresh []newRootWire, now time.Time) error {
	var out []GrantAuthority
	held := cluster.Digest{} // new authorities have revoked nothing that a recovery did not know
	for _, name := range g.Config.Authorities {
		if a := g.Authority(name); a != nil {
			out = append(out, *a)
			held = g.Held
			continue
		}
		at := slices.IndexFunc(fresh, func(r newRootWire) bool { return r.Authority == name })
		if at < 0 {
			return badFormat("grants: the new authority %.80q has no certificate", name)
		}
		root, err := fresh[at].root()
		if err != nil {
			return err
		}
		out = append(out, GrantAuthority{Name: name, Roots: []GrantRoot{root}, Number: 1, Updated: now.Truncate(time.Second)})
	}
	g.Authorities, g.Held = out, held
	return nil
}

func (r *newRootWire) root() (GrantRoot, error) {
	if len(r.Cert) == 0 || len(r.Key) == 0 || max(len(r.Cert), len(r.Key)) > MaxCertificate {
		return GrantRoot{}, badFormat("authority %.80q: certificate and key must be set, of at most %d bytes each", r.Authority, MaxCertificate)
	}
	return GrantRoot{Cert: r.Cert, Key: cluster.NewSecret(r.Key)}, nil
}

// GrantValueChange sets or removes a secret or a file.
type GrantValueChange struct {
	Kind    string
	Name    string
	Content cluster.Secret // the salt, and after it the value; empty: remove it
}

type grantValueWire struct {
	Kind    string `json:"kind"`
	Name    string `json:"name"`
	Content []byte `json:"content,omitempty"`
}

func (c GrantValueChange) wire() any { return grantValueWire{c.Kind, c.Name, c.Content.Reveal()} }

func (c *grantValueWire) apply(d *draft) error {
	if c.Kind != ValueSecret && c.Kind != ValueFile {
		return badFormat("value of kind %.20q: want %s or %s", c.Kind, ValueSecret, ValueFile)
	}
	if err := grants.CheckName(c.Name); err != nil {
		return badFormat("%s: %v", c.Kind, err)
	}
	before := d.Grants
	d.ownGrants()
	g := d.Grants
	old := d.Grants.Value(c.Kind, c.Name)
	g.Values = slices.DeleteFunc(g.Values, func(v GrantValue) bool { return v.Kind == c.Kind && v.Name == c.Name })
	if len(c.Content) == 0 {
		if old == nil {
			return cluster.Errorf(cluster.CodeNotFound, "there is no %s %s", c.Kind, c.Name)
		}
	} else if err := g.put(c, d.now); err != nil {
		return err
	}
	d.followReplacedSecrets(before)
	g.catalog = nil
	d.mapped = true
	return nil
}

func (g *Grants) put(c *grantValueWire, now time.Time) error {
	size := len(c.Content) - grants.SaltSize
	all := 0
	if size < 0 || size > grants.MaxValue {
		return cluster.Errorf(cluster.CodeTooLarge, "%s %s has %d bytes, the limit is %d", c.Kind, c.Name, size, grants.MaxValue)
	}
	for _, v := range g.Values {
		all += v.Size
	}
	if all+size > grants.MaxValues {
		return cluster.Errorf(cluster.CodeTooLarge, "all secrets and files would have %d bytes, the limit is %d", all+size, grants.MaxValues)
	}
	g.Values = append(g.Values, GrantValue{
		Kind:    c.Kind,
		Name:    c.Name,
		Size:    size,
		Changed: now,
		Digest:  grants.Commitment(c.Content[:grants.SaltSize], c.Content[grants.SaltSize:]),
		Content: cluster.NewSecret(c.Content),
	})
	slices.SortFunc(g.Values, func(a, b GrantValue) int { return a.order(&b) })
	return nil
}

func (v *GrantValue) order(o *GrantValue) int {
	return cmp.Or(strings.Compare(v.Kind, o.Kind), strings.Compare(v.Name, o.Name))
}

// GrantIssue records that a node gets certificates. It is committed before they are signed,
// so that every certificate can be revoked.
type GrantIssue struct {
	Node    cluster.NodeID `json:"node"`
	Number  uint64         `json:"number"`  // the next one of this node
	Until   time.Time      `json:"until"`   // when the last of the certificates ends
	Request cluster.Digest `json:"request"` // what the node asked for
	List    cluster.Digest `json:"list"`    // what the node gets; it must not have changed
}

// Limits of what is known of the certificates of a node.
const (
	maxSpans = 32   // further ones are joined
	maxLive  = 5000 // issues, more than masterd/keyserver allows; all are revoked when the node loses a grant
)

// NextIssue returns the number of a node's next issue.
func (n *Node) NextIssue() uint64 {
	if n.Issued == nil || n.Issued.Incarnation != n.Incarnation {
		return 1
	}
	return n.Issued.Number + 1
}

func (c *GrantIssue) apply(d *draft) error {
	old := d.Nodes[c.Node]
	if old == nil {
		return cluster.Errorf(cluster.CodeNotFound, "node %s is not in the cluster", c.Node)
	}
	if d.GrantsOf(c.Node).Digest() != c.List || c.List.IsZero() || c.Number != old.NextIssue() || !old.HeldGrants.IsZero() {
		return conflict("the grants of node %s were changed meanwhile", old.Name)
	}
	if !validTime(c.Until) || !d.now.Before(c.Until) || c.Until.Sub(d.now) > grants.MaxLifetime+time.Hour {
		return badFormat("the certificates expire at %s", c.Until)
	}

	next := &Issued{Incarnation: old.Incarnation, Number: c.Number, Time: d.now, Request: c.Request, List: c.List}
	if old.Issued != nil && old.Issued.Incarnation == old.Incarnation {
		next.Live = slices.DeleteFunc(slices.Clone(old.Issued.Live), func(s IssuedSpan) bool { return d.mayPrune(s.Until, s.Keep, d.now) })
	}
	next.add(IssuedSpan{c.Number, c.Number, c.Until, c.Until, d.computeKeep(c.Until.Sub(d.now))})
	d.limitIssues(next)
	if next.live() > maxLive {
		return cluster.Errorf(cluster.CodeBusy, "node %s has asked for certificates %d times, and those are still valid", old.Name, maxLive).
			WithHint("it gets more when some of them have expired; look for the reason in the log of its noded")
	}

	n := *old
	mapped := d.mapped
	n.Issued = next
	d.putNode(&n)
	d.mapped = mapped // neither map nor roster contain it
	d.res.Node = c.Node
	return nil
}

// add records an issue. If there are too many spans, it joins the two neighbors that cover the
// shortest time together. So a span ends soon after its certificates, however many issues
// follow, and the lists of revoked certificates stay short.
func (i *Issued) add(s IssuedSpan) {
	i.Live = append(i.Live, s)
	if len(i.Live) <= maxSpans {
		return
	}
	at := 0
	best := i.Live[0].join(i.Live[1])
	for n := 1; n < len(i.Live)-1; n++ {
		if j := i.Live[n].join(i.Live[n+1]); j.width() < best.width() {
			at, best = n, j
		}
	}
	i.Live = slices.Replace(i.Live, at, at+2, best)
}

// join returns the span of two neighbors.
func (s IssuedSpan) join(next IssuedSpan) IssuedSpan {
	out := IssuedSpan{s.From, next.To, s.First, s.Until, joinKeeps(s.Keep, next.Keep)}
	if next.First.Before(out.First) {
		out.First = next.First
	}
	if next.Until.After(out.Until) {
		out.Until = next.Until
	}
	return out
}

// live returns how many issues may have valid certificates.
func (i *Issued) live() (sum uint64) {
	for _, s := range i.Live {
		sum += s.To - s.From + 1
	}
	return sum
}

func (s IssuedSpan) width() time.Duration { return s.Until.Sub(s.First) }

// GrantsConfirm says that root agrees with what these nodes are now. It ends the limits that
// came from changes over the remote API, and from a recovery.
type GrantsConfirm struct {
	Nodes []cluster.NodeID `json:"nodes"`
}

func (c *GrantsConfirm) apply(d *draft) error {
	for _, id := range c.Nodes {
		n := d.Nodes[id]
		if n == nil {
			return cluster.Errorf(cluster.CodeNotFound, "node %s is not in the cluster", id)
		}
		next := *n
		next.Confirmed = nil
		next.HeldGrants = cluster.Digest{}
		next.KeepsRevoked = false
		d.putNode(&next)
	}
	d.confirmGrants(c.Nodes)
	return nil
}
