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

// held is the state of one grant's files on disk.
type held struct {
	files  map[string][]byte
	made   made
	faults bool  // true if others have changed the files, or their owners or modes
	barred error // why the grant cannot be updated (unreadable files, missing group), or nil
}

// made records the inputs from which a grant's files were generated, to detect when the files are
// outdated.
type made struct {
	Reload    string         `json:"reload,omitempty"`
	Value     cluster.Digest `json:"value,omitzero"` // digest of the secret or of the file's text
	Name      cluster.Name   `json:"name,omitempty"` // node name substituted into a templated file
	Addresses []netip.Addr   `json:"addresses,omitempty"`
	ShortName bool           `json:"short_name,omitempty"`
	Sum       cluster.Digest `json:"sum,omitzero"`      // digest of the resulting file content
	Renewal   uint64         `json:"renewal,omitempty"` // the grant's renewal counter when its certificate was issued

	// KeepsVariables is true if the file was rendered by a release that expands no variable, such as
	// ${name}. It is set only for a file whose content alone does not show that.
	KeepsVariables bool `json:"keeps_variables,omitempty"`
}

// change is a new set of files for a grant.
type change struct {
	item  *grants.Item
	files map[string][]byte
	made  made
}

// cut is the revoking part of an update: grants to remove, and root certificates and CRLs to replace.
// It is applied before any additions, and needs no further request to the master.
type cut struct {
	lost          []string // names of the grants whose files must be removed
	revise        []change // new root certificates and CRLs for grants that stay
	hasUnreadable bool     // true if some files are unreadable, and so may be outdated
}

// cut compares the given state of the disk with the grants in k, and returns which grants must be
// removed, and which need new root certificates or CRLs.
func (k *known) cut(disk map[string]held) (c cut, err error) {
	for _, name := range slices.Sorted(maps.Keys(disk)) {
		i := k.List.Item(name)
		have := disk[name]
		switch {
		case i == nil, valueless(i), have.ofOtherKind(i):
			c.lost = append(c.lost, name)
		case have.barred != nil:
			c.hasUnreadable = true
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

// ofOtherKind reports whether the files on disk belong to a different kind of grant than i. The kinds
// are certificate, trust (a CA's root certificates and CRLs only), and value (a secret or file). Trust
// files are accepted for a certificate grant, which needs them too.
func (h *held) ofOtherKind(i *grants.Item) bool {
	switch {
	case i.Certificate != nil:
		return !h.made.Value.IsZero()
	case i.Trust != "":
		return !h.made.Value.IsZero() || readPair(h.files) != nil
	}
	return readPair(h.files) != nil || h.hasTrustOnly()
}

// revise returns the files of the grant i with current root certificates and CRLs. Some grants have
// only these files on disk, for example while waiting for their first certificate. Any other grant
// keeps the certificate and key that are on disk. If that certificate and key are unusable, or no CA is
// found for them, revise returns nil.
//
// While a grant moves to another CA, it keeps the old CA's root certificates and CRLs along with the
// old certificate. But a deleted CA must not be trusted. So if the old CA has been deleted, the new
// CA's files are used even before the certificate is replaced.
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

// plan is the additive part of an update: the secrets, files and certificates that this node's grants
// still need.
type plan struct {
	values  []change                   // secrets, plain files and initial trust files to write
	absent  []cluster.Digest           // digests of the secrets and files to fetch from the master
	due     []*grants.Item             // grants that need a new certificate
	soon    []*grants.Item             // grants to renew early if a request is sent anyway
	renews  time.Time                  // time of the next certificate renewal; zero if there is none
	barred  []error                    // errors of the grants whose files cannot be updated
	urgent  bool                       // true if a service lacks usable files
	right   map[string]made            // inputs of the files that can stay, by grant name
	reports map[string]rpc.GrantReport // state of each grant before the plan is carried out
}

// plan compares the given state of the disk with the grants in k, and returns what must be written or
// requested. The argument values holds the secrets and file texts that the master has sent, by digest.
func (k *known) plan(disk map[string]held, values map[cluster.Digest][]byte, now time.Time) *plan {
	p := newPlan()
	for _, i := range k.List.Items {
		have := disk[i.Name]
		to := p
		if have.barred != nil {
			// This grant cannot be updated. Use a throwaway plan, from which only the grant's report is
			// kept.
			to = newPlan()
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

// bar records that the grant described by r cannot be updated, because of the given error. Nothing is
// requested from the master for that grant.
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

	if err := i.CheckFit(&k.List); err != nil {
		// Do not request a certificate that the master would refuse to issue.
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
	made.KeepsVariables = i.MayHaveExpandedVariable(string(text), &k.List)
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
		made.KeepsVariables = i.MayHaveExpandedVariable(string(text), &k.List)
	}

	next := change{i, map[string][]byte{valueFile(i): text}, made}
	if next.differs(have) {
		p.values = append(p.values, next)
	} else {
		p.right[i.Name] = made
		// The file is correct. Only the state file can have been outdated, as after a power failure.
		r.Outdated = false
	}
}

// valueless reports whether i grants a secret or file whose content has not been set yet.
func valueless(i *grants.Item) bool { return i.LacksValue() }

func noValue(i *grants.Item) string {
	if i.Secret != "" {
		return "the secret " + i.Secret + " has no value yet: on the master, run gnt-cluster secret set " + i.Secret
	}
	return "the file " + i.File + " has no text yet: on the master, run gnt-cluster file set " + i.File
}

// valueFile returns the name of the file in which the grant i stores its secret or text.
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

// describeKeptPair is like madeOf, for a grant that keeps its installed certificate. It preserves the
// renewal counter from when that certificate was issued.
func (k *known) describeKeptPair(i *grants.Item, have held) made {
	m := k.madeOf(i)
	m.Renewal = have.made.Renewal
	return m
}

// sameContent reports whether m and o describe the same file content.
func (m *made) sameContent(o *made) bool {
	return m.Value == o.Value && m.Sum == o.Sum && m.Name == o.Name && m.ShortName == o.ShortName &&
		m.KeepsVariables == o.KeepsVariables && slices.Equal(m.Addresses, o.Addresses)
}

// differs reports whether c needs to be written, because the files on disk have different content or
// have been modified by others.
func (c *change) differs(have held) bool {
	return have.faults || !maps.EqualFunc(c.files, have.files, bytes.Equal)
}

// valuesOf returns the digests of the secrets and file texts that are already installed, so that the
// master need not send them again. It leaves out the digests in the parameter but.
func valuesOf(files map[string]made, but []cluster.Digest) []cluster.Digest {
	have := []cluster.Digest{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if v := files[name].Value; !v.IsZero() && !slices.Contains(but, v) {
			have = append(have, v)
		}
	}
	return have
}
