package services

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/task"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// held is what the disk has of one grant.
type held struct {
	files  map[string][]byte
	made   made
	faults bool  // others changed files, or their owners and modes
	barred error // why there can be no new files: these cannot be read, or the group does not exist
}

// made says what the files of a grant were made of.
type made struct {
	Reload    string         `json:"reload,omitempty"`
	Value     cluster.Digest `json:"value,omitzero"` // of a secret or file
	Name      cluster.Name   `json:"name,omitempty"` // replaces the template in a file
	Addresses []netip.Addr   `json:"addresses,omitempty"`
	ShortName bool           `json:"short_name,omitempty"`
	Sum       cluster.Digest `json:"sum,omitzero"`      // of the content that this makes
	Renewal   uint64         `json:"renewal,omitempty"` // of the item when its certificate was issued
}

// change is a new set of files for a grant.
type change struct {
	item  *grants.Item
	files map[string][]byte
	made  made
}

// cut is what the map takes away. It comes first, and needs nothing from the master.
type cut struct {
	lost   []string // grants whose files go
	revise []change // other roots and revoked certificates, beside pairs that stay
	blind  bool     // some files cannot be read, so they may be old ones
}

// cut compares the disk with what is known.
func (k *known) cut(disk map[string]held) (c cut, err error) {
	for _, name := range slices.Sorted(maps.Keys(disk)) {
		i := k.List.Item(name)
		have := disk[name]
		switch {
		case i == nil, valueless(i), have.ofOtherKind(i):
			c.lost = append(c.lost, name)
		case have.barred != nil:
			c.blind = true
		case i.Authority() != "":
			err = errors.Join(err, task.Contain(func() error {
				next, err := k.revise(i, have)
				if next != nil && next.differs(have) {
					c.revise = append(c.revise, *next)
				}
				return err
			}))
		}
	}
	return c, err
}

// ofOtherKind reports whether the files are of a kind that the grant does not give any more: a
// certificate, trust, or a value. Trust may stay when the grant becomes one of a certificate.
func (h *held) ofOtherKind(i *grants.Item) bool {
	switch {
	case i.Certificate != nil:
		return !h.made.Value.IsZero()
	case i.Trust != "":
		return !h.made.Value.IsZero() || readPair(h.files) != nil
	}
	return readPair(h.files) != nil || h.hasTrustOnly()
}

// revise returns the files that belong to the pair on the disk, or nil if there is none. While a
// grant moves to another authority, the pair keeps that of the one before. If that exists no
// longer, nobody may trust it, so the pair gets the new one even before its own replacement.
// Files of trust are revised, too, also while the grant waits for its first certificate.
func (k *known) revise(i *grants.Item, have held) (*change, error) {
	if have.hasTrustOnly() || (i.Trust != "" && len(have.files) > 0) {
		return k.makeTrustChange(i)
	}
	pair := readPair(have.files)
	if pair == nil {
		return nil, nil
	}
	a := pair.signer(k)
	if a == nil {
		a, _ = k.issuer(i)
	}
	if a == nil {
		return nil, nil
	}
	files, err := pair.files(k.addTrusted(a, i), i.Certificate.PKCS12)
	if err != nil {
		return nil, fmt.Errorf("grant %s: %w", i.Name, err)
	}
	return &change{i, files, k.describeKeptPair(i, have)}, nil
}

// plan is what the map adds.
type plan struct {
	values  []change                   // secrets, files, and the first files of trust
	absent  []cluster.Digest           // of values that the master must send
	due     []*grants.Item             // certificates to request
	soon    []*grants.Item             // those to request if there are others to request
	renews  time.Time                  // when the next certificate is due; zero: never
	barred  []error                    // of grants that can have no new files
	urgent  bool                       // a service has nothing that it can use
	right   map[string]made            // grants whose files are right
	reports map[string]rpc.GrantReport // how the grants are before the plan is carried out
}

// plan compares the disk with what is known. values has the contents that the master sent.
func (k *known) plan(disk map[string]held, values map[cluster.Digest][]byte, now time.Time) *plan {
	p := newPlan()
	for _, i := range k.List.Items {
		have := disk[i.Name]
		to := p
		if have.barred != nil {
			to = newPlan() // of which only the report counts
		}

		bug := task.ContainFunc(func() {
			switch {
			case i.Certificate != nil:
				to.certificate(k, i, have, now)
			case i.Trust != "":
				to.addTrust(k, i, have)
			default:
				to.value(k, i, have, values)
			}
		})
		if why := cmp.Or(have.barred, bug); why != nil {
			p.bar(to.reports[i.Name], why)
		}
	}

	if len(p.due) > 0 {
		p.due = append(p.due, p.soon...)
	}
	return p
}

func newPlan() *plan { return &plan{right: map[string]made{}, reports: map[string]rpc.GrantReport{}} }

// bar leaves out a grant that can have no new files. The master is not asked for them.
func (p *plan) bar(r rpc.GrantReport, why error) {
	r.Problem, r.Cause = problemOf(why)
	p.reports[r.Name] = r
	p.urgent = true
	p.barred = append(p.barred, fmt.Errorf("grant %s: %w", r.Name, why))
}

func (p *plan) certificate(k *known, i *grants.Item, have held, now time.Time) {
	r := rpc.GrantReport{Name: i.Name, Missing: true}
	defer func() { p.reports[i.Name] = r }()

	pair := readPair(have.files)
	if a, _ := k.issuer(i); a == nil {
		r.Problem = errNoIssuer.Error()
		return
	}

	if err := i.CheckFit(&k.List); err != nil { // the master would refuse it
		if pair != nil {
			r = pair.report(i.Name)
			p.right[i.Name] = k.describeKeptPair(i, have)
		}
		r.Outdated = pair != nil
		r.Problem = "it can get no certificate: " + err.Error()
		return
	}

	if pair == nil {
		p.due = append(p.due, i)
		p.urgent = true
		return
	}

	r = pair.report(i.Name)
	p.right[i.Name] = k.describeKeptPair(i, have)
	err := pair.check(k, i, now)
	if err == nil && have.made.Renewal != i.Renewal {
		err = errors.New("root has ordered its renewal")
	}
	if err != nil {
		r.Outdated = true
		r.Problem = err.Error()
		p.urgent = true
	}

	if err != nil || !now.Before(r.Renews) {
		p.due = append(p.due, i)
		return
	}

	if !now.Before(services.RenewWith(pair.cert)) {
		p.soon = append(p.soon, i)
	}
	if p.renews.IsZero() || r.Renews.Before(p.renews) {
		p.renews = r.Renews
	}
}

func (p *plan) value(k *known, i *grants.Item, have held, values map[cluster.Digest][]byte) {
	r := rpc.GrantReport{Name: i.Name, Missing: len(have.files) == 0}
	defer func() { p.reports[i.Name] = r }()

	if valueless(i) {
		r.Problem = noValue(i)
		return
	}

	made := k.madeOf(i)
	text := have.files[valueFile(i)]
	made.Sum = cluster.DigestOf(text)
	r.Outdated = !r.Missing && !made.sameContent(&have.made)
	if r.Missing || r.Outdated || have.faults {
		var ok bool
		if text, ok = values[i.Value]; !ok {
			p.absent = append(p.absent, i.Value)
			p.urgent = true
			return
		}
		if i.HasTemplates() {
			text = []byte(i.Render(string(text), &k.List))
		}
		made.Sum = cluster.DigestOf(text)
	}

	next := change{i, map[string][]byte{valueFile(i): text}, made}
	if next.differs(have) {
		p.values = append(p.values, next)
	} else {
		p.right[i.Name] = made
		r.Outdated = false // at most the note was outdated, as after a power failure
	}
}

// valueless reports whether nobody has set the secret or file yet.
func valueless(i *grants.Item) bool { return i.LacksValue() }

func noValue(i *grants.Item) string {
	if i.Secret != "" {
		return "the secret " + i.Secret + " has no value yet: on the master, run gnt-cluster secret set " + i.Secret
	}
	return "the file " + i.File + " has no text yet: on the master, run gnt-cluster file set " + i.File
}

// valueFile returns the name of the file with a value.
func valueFile(i *grants.Item) string {
	if i.Secret != "" {
		return grants.SecretFile
	}
	return i.File
}

func (k *known) madeOf(i *grants.Item) made {
	m := made{Reload: i.Reload, Value: i.Value, Renewal: i.Renewal}
	if i.HasTemplates() {
		m.Name = k.List.Name
		m.Addresses = k.List.Addresses
		m.ShortName = i.ShortName
	}
	return m
}

// describeKeptPair is madeOf for files that keep the certificate on the disk.
func (k *known) describeKeptPair(i *grants.Item, have held) made {
	m := k.madeOf(i)
	m.Renewal = have.made.Renewal
	return m
}

// sameContent reports whether the same files come of both.
func (m *made) sameContent(o *made) bool {
	return m.Value == o.Value && m.Sum == o.Sum && m.Name == o.Name && m.ShortName == o.ShortName && slices.Equal(m.Addresses, o.Addresses)
}

// differs reports whether the disk has other files.
func (c *change) differs(have held) bool {
	return have.faults || !maps.EqualFunc(c.files, have.files, bytes.Equal)
}

// valuesOf returns the values that the files were made of. The master need not send them again.
func valuesOf(files map[string]made, but []cluster.Digest) []cluster.Digest {
	have := []cluster.Digest{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if v := files[name].Value; !v.IsZero() && !slices.Contains(but, v) {
			have = append(have, v)
		}
	}
	return have
}
