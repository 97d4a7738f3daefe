package ganetitest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/buildinfo"
	"rolekey/tools/ganeti"
)

// Machine is a node of a Cluster.
type Machine struct {
	Name cluster.Name
	// Facts is the basis of Inspect's result. It supplies the versions, host key, membership,
	// obstacles, defects and installed mode, and Inspect derives the rest from the fields below. Master
	// and CandidateCerts default to the values in the cluster's configuration.
	Facts ganeti.Facts
	Down  bool // if true, every call fails with ganeti.ErrUnreachable

	RootKey      string            // root's public key that Ganeti generated; empty if there is none
	HostKeys     []string          // host keys in addition to Facts.HostKey
	KnownHosts   []string          // the lines of Ganeti's known_hosts
	Listed       map[string]string // content of ganeti_pub_keys: root's public key by node UUID
	Authorized   []string          // the lines of authorized_keys that Rolekey does not manage
	Retired      []string
	OtherKeys    []string // root's SSH keys other than RootKey; must come from MakeKey
	SiteLines    []string // authorized_keys lines in SiteFile
	CommandKeys  []string // the keys that an AuthorizedKeysCommand prints
	Obstacles    []ganeti.Obstacle
	Prepared     bool // PrepareJoin has been called
	Pinned       bool
	OffersOwnKey bool // ssh offers RootKey even if Rolekey's ssh_config drop-in is present

	c *Cluster
}

var _ ganeti.Machine = (*Machine)(nil)

func newMachine(c *Cluster, name cluster.Name) *Machine {
	return &Machine{
		Name: name, c: c, Listed: map[string]string{},
		KnownHosts: []string{string(c.Config.Name) + " " + c.Config.HostKeys[0]},
		Facts: ganeti.Facts{
			Name: name, ClusterName: c.Config.Name, GanetiVersion: "3.0.2", RolekeyVersion: buildinfo.Version(),
			KeepsRecord: true, OpenSSHVersion: "9.2", HostKey: MakeKey("host " + string(name)),
		},
	}
}

// call records a call of the named method, and runs the given function with the cluster's lock held. If
// ctx is done or the machine is down, the function is skipped and an error is returned. The same goes
// for a failure injected with FailFrom, except that a late failure runs the function first.
func (m *Machine) call(ctx context.Context, method string, do func() error) error {
	c := m.c
	c.mu.Lock()
	defer c.mu.Unlock()

	c.calls = append(c.calls, Call{m.Name, method})
	fails := c.failFrom > 0 && len(c.calls) >= c.failFrom
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case m.Down:
		return fmt.Errorf("%s: %w", m.Name, ganeti.ErrUnreachable)
	case !fails:
		return do()
	case c.failLate && len(c.calls) == c.failFrom:
		return errors.Join(ErrInjected, do())
	}
	return ErrInjected
}

func (m *Machine) change(ctx context.Context, method string, do func()) error {
	return m.call(ctx, method, func() error { do(); return nil })
}

// Inspect implements ganeti.Machine.
func (m *Machine) Inspect(ctx context.Context) (f ganeti.Facts, err error) {
	err = m.change(ctx, "Inspect", func() { f = m.collectFacts() })
	return f, err
}

func (m *Machine) collectFacts() ganeti.Facts {
	f := m.Facts
	if f.Master == "" {
		f.Master = m.c.Config.Master
	}
	if f.CandidateCerts == nil {
		f.CandidateCerts = maps.Clone(m.c.Config.CandidateCerts)
	}

	if m.RootKey != "" {
		f.OwnKeys = append(slices.Clone(f.OwnKeys), DescribeLine(m.RootKey).Fingerprint)
	}
	for _, id := range slices.Sorted(maps.Keys(m.Listed)) {
		f.ListedKeys = append(f.ListedKeys, DescribeLine(m.Listed[id]).Fingerprint)
	}

	if f.Installed == cluster.GanetiFull && !m.Pinned {
		f.Defects = append(slices.Clone(f.Defects), "the host keys are not pinned")
	}

	f.Listed = maps.Clone(m.Listed)
	f.Authorized, f.Retired, f.OffersOwnKey = describeLines(m.Authorized), describeLines(m.Retired), m.OffersOwnKey
	m.addSiteFacts(&f)
	return f
}

// ReadConfig implements ganeti.Machine.
func (m *Machine) ReadConfig(ctx context.Context) (cfg ganeti.Config, err error) {
	err = m.change(ctx, "ReadConfig", func() { cfg = m.c.copyConfig() })
	return cfg, err
}

// RunRolekey implements ganeti.Machine.
func (m *Machine) RunRolekey(ctx context.Context, input []byte, args ...string) (r ganeti.Result, err error) {
	runs := false
	err = m.change(ctx, "RunRolekey", func() { runs = m.c.Rolekey != nil })
	if runs {
		r = m.c.Rolekey(m, input, args)
	}
	return r, err
}

// PrepareJoin implements ganeti.Machine.
func (m *Machine) PrepareJoin(ctx context.Context) error {
	return m.change(ctx, "PrepareJoin", func() { m.Prepared = true })
}

// OfferOwnKey implements ganeti.Machine.
func (m *Machine) OfferOwnKey(ctx context.Context, offer bool) error {
	return m.change(ctx, "OfferOwnKey", func() { m.OffersOwnKey = offer })
}

// Install implements ganeti.Machine.
func (m *Machine) Install(ctx context.Context, mode cluster.GanetiMode) error {
	return m.change(ctx, "Install", func() { m.Facts.Installed = mode })
}

// PinHostKeys implements ganeti.Machine.
func (m *Machine) PinHostKeys(ctx context.Context) error {
	return m.change(ctx, "PinHostKeys", func() { m.Pinned = true })
}

// Uninstall implements ganeti.Machine.
func (m *Machine) Uninstall(ctx context.Context) error {
	return m.change(ctx, "Uninstall", func() { m.Facts.Installed, m.Pinned = "", false })
}

// ProveLogins implements ganeti.Machine.
func (m *Machine) ProveLogins(ctx context.Context, with ganeti.KeyOwner, to []ganeti.Node) (failures []ganeti.LoginFailure, err error) {
	err = m.change(ctx, "ProveLogins", func() {
		for _, n := range to {
			if reason := m.explainRefusal(with, m.c.machines[n.Name]); reason != "" {
				failures = append(failures, ganeti.LoginFailure{To: n.Name, Reason: reason, UnknownHost: reason == hostKeyRefused})
			}
		}
	})
	return failures, err
}

// RetireKeys implements ganeti.Machine.
func (m *Machine) RetireKeys(ctx context.Context, fingerprints []string) error {
	return m.change(ctx, "RetireKeys", func() {
		var kept []string
		for _, line := range m.Authorized {
			if !slices.Contains(fingerprints, DescribeLine(line).Fingerprint) {
				kept = append(kept, line)
			} else if !slices.Contains(m.Retired, line) {
				m.Retired = append(m.Retired, line)
			}
		}
		m.Authorized = kept
	})
}

// EnsureKeys implements ganeti.Machine.
func (m *Machine) EnsureKeys(ctx context.Context, _ string, _ int) (keys ganeti.OwnKeys, err error) {
	err = m.change(ctx, "EnsureKeys", func() {
		if m.RootKey == "" {
			m.RootKey = m.makeRootKey()
		}
		if len(m.HostKeys) == 0 {
			m.HostKeys = []string{MakeKey("other host key of " + string(m.Name))}
		}
		keys = ganeti.OwnKeys{Root: m.RootKey, Host: slices.Clone(m.HostKeys)}
	})
	return keys, err
}

// RestoreKeys implements ganeti.Machine.
func (m *Machine) RestoreKeys(ctx context.Context, r ganeti.Restoration) error {
	return m.change(ctx, "RestoreKeys", func() {
		m.Listed, m.OffersOwnKey = maps.Clone(r.Listed), true
		m.KnownHosts = appendMissing(nil, slices.Concat(r.MasterHosts, r.KnownHosts, m.KnownHosts))
		for _, line := range r.Authorize {
			m.authorizeLine(line)
		}
	})
}

// SetModifySSHSetup implements ganeti.Machine.
func (m *Machine) SetModifySSHSetup(ctx context.Context, value bool) error {
	return m.call(ctx, "SetModifySSHSetup", func() error {
		cfg := &m.c.Config
		if m.Name != cfg.Master {
			return fmt.Errorf("%s is not Ganeti's master", m.Name)
		}
		if cfg.ModifySSHSetup != value {
			cfg.ModifySSHSetup, cfg.Serial = value, cfg.Serial+1
		}
		return nil
	})
}
