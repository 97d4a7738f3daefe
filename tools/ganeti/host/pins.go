package host

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/sshkeys"
)

const (
	pinsFile = "/etc/ssh/ssh_config.d/51-rolekey-ganeti.conf"
	// pinnedType is the type of the pinned host keys. It is the one type that Ganeti does not copy to
	// all nodes, so each node has its own key.
	pinnedType = "ssh-ed25519"
	// rosterTries is the number of attempts to read the stored roster. A read can fail if noded
	// replaces the roster at the same time.
	rosterTries = 3
)

// pin says which host keys ssh accepts from one node.
type pin struct {
	node  cluster.Name
	hosts []string // the node's names and addresses
	keys  []string // base64-encoded host keys; if empty, the node is not pinned
}

// makePins returns, for each given node, the host keys that ssh must accept from that node. The result
// is sorted by node name. inGaneti holds the nodes' addresses according to Ganeti; a node's host keys
// apply to these addresses, too.
func makePins(members []candmap.RosterNode, inGaneti map[cluster.Name][]netip.Addr) (pins []pin) {
	var hosts []sshkeys.Host
	taken := map[netip.Addr]bool{}
	for _, m := range members {
		hosts = append(hosts, sshkeys.Host{Name: m.Name})
		for _, a := range m.Addresses {
			taken[a] = true
		}
	}

	short := sshkeys.ShortNames(hosts)
	for _, m := range members {
		others := slices.DeleteFunc(slices.Clone(inGaneti[m.Name]), func(a netip.Addr) bool { return taken[a] })
		pins = append(pins, makePin(m, short[m.Name], others))
	}

	slices.SortFunc(pins, func(a, b pin) int { return cmp.Compare(a.node, b.node) })
	return pins
}

func makePin(m candmap.RosterNode, short string, others []netip.Addr) pin {
	p := pin{node: m.Name, hosts: []string{string(m.Name)}}
	if short != "" {
		p.hosts = append(p.hosts, short)
	}
	for _, a := range slices.Concat(m.Addresses, others) {
		p.hosts = append(p.hosts, a.String())
	}

	for _, k := range m.HostKeys {
		if k.Type == pinnedType {
			p.keys = append(p.keys, base64.StdEncoding.EncodeToString(k.Blob))
		}
	}
	return p
}

// renderCommand returns the KnownHostsCommand for p. The command prints p's host keys under whatever
// name ssh looks up (%H), because Ganeti uses the same HostKeyAlias for all nodes.
func (p pin) renderCommand() string {
	if len(p.keys) == 1 {
		return "/bin/echo %H " + pinnedType + " " + p.keys[0]
	}
	return `/usr/bin/printf "%%s ` + pinnedType + ` %%s\n" %H ` + strings.Join(p.keys, " %H ")
}

func renderPins(pins []pin) []byte {
	text := []byte("# Written by \"rolekey ganeti\" from the cluster's roster. Changes are lost.\n" +
		"# Each node must show its own host key, not the one that Ganeti copies to all nodes.\n")
	account := findAccount()
	for _, p := range pins {
		if len(p.keys) > 0 {
			text = fmt.Appendf(text, "\nMatch localuser %s host %s\n\tHostKeyAlgorithms %s\n\tKnownHostsCommand %s\n",
				account, strings.Join(p.hosts, ","), pinnedType, p.renderCommand())
		}
	}
	return text
}

func (l *Local) listPins() ([]pin, error) {
	// Continue without Ganeti's addresses on error; the most important addresses are in the roster.
	inGaneti, _ := l.readAddresses()
	var err error
	for range rosterTries {
		var roster *candmap.Roster
		if roster, err = candmap.ReadStoredRoster(l.layout.MapDir()); err == nil {
			return makePins(roster.Nodes(), inGaneti), nil
		}
	}
	return nil, fmt.Errorf("read the roster of the cluster: %w", err)
}

// PinHostKeys implements ganeti.Machine. A node without an Ed25519 host key is not pinned, and Inspect
// reports that as a defect.
func (l *Local) PinHostKeys(ctx context.Context) error {
	return l.changeFiles(ctx, func() error { return l.writePins(ctx) })
}

// RefreshPins updates the pinned host keys in ssh's configuration from the current roster. It acts only
// if the file of pinned keys exists, or if Install has set up this machine for cluster.GanetiFull. This
// condition keeps RefreshPins from recreating the file after a concurrent Uninstall.
func (l *Local) RefreshPins(ctx context.Context) error {
	return l.changeFiles(ctx, func() error {
		if l.ReadInstalled() != cluster.GanetiFull && atomicfile.Missing(l.layout.In(pinsFile)) {
			return nil
		}
		return l.writePins(ctx)
	})
}

// hasUnprovedPins reports whether the host keys that are pinned in this machine's ssh configuration are
// still untested. "rolekey ganeti adopt" first pins the keys, and then tests them by logging in to the
// nodes.
func (l *Local) hasUnprovedPins() bool {
	return l.ReadInstalled() != cluster.GanetiFull && atomicfile.Exists(l.layout.In(pinsFile)) && atomicfile.Exists(l.layout.In(offerFile))
}

func (l *Local) writePins(ctx context.Context) error {
	pins, err := l.listPins()
	if err == nil {
		err = writeOwnFile(l.layout.In(pinsFile), l.appendClusterName(renderPins(pins), pins),
			0o644, func(temp string) error { return checkPins(ctx, temp, pins) })
	}
	if err != nil {
		return fmt.Errorf("pin host keys: %w", err)
	}
	return nil
}

// checkPins tests a new ssh_config drop-in with pinned host keys. It verifies that ssh can parse the
// file at path, and that the pinned keys take effect. An error in that file would break ssh for every
// user of the machine.
func checkPins(ctx context.Context, path string, pins []pin) error {
	if err := checkPinSupport(readOpenSSHVersion(ctx)); err != nil {
		return err
	}
	i := slices.IndexFunc(pins, func(p pin) bool { return len(p.keys) > 0 })
	if i < 0 {
		return errors.New("no node has an Ed25519 host key in the roster")
	}
	settings, err := evaluateConfig(ctx, "-F", path, string(pins[i].node))
	if err == nil && !pins[i].isInForce(settings) {
		err = errors.New("ssh does not apply the new pins")
	}
	return err
}

func (p pin) isInForce(s sshSettings) bool {
	return s.hasValue("hostkeyalgorithms", pinnedType) && s.hasValue("knownhostscommand", p.renderCommand())
}

// listPinDefects describes what is wrong with the pinned host keys on this machine. Whether ssh really
// applies the pins is checked for one node only.
func (l *Local) listPinDefects(ctx context.Context) (defects []string) {
	pins, err := l.listPins()
	if err != nil {
		return []string{err.Error()}
	}

	for _, p := range pins {
		if len(p.keys) == 0 {
			defects = append(defects, fmt.Sprintf("%s has no Ed25519 host key to pin", p.node))
		}
	}

	// Also accept a file without the section for "ssh CLUSTERNAME". After an upgrade, that section is
	// missing until the sync timer has run.
	if path, text := l.layout.In(pinsFile), renderPins(pins); !isInPlace(path, l.appendClusterName(text, pins), 0o644) && !isInPlace(path, text, 0o644) {
		return append(defects, "the pinned host keys in "+pinsFile+" are missing or differ from the roster")
	}

	if i := slices.IndexFunc(pins, func(p pin) bool { return len(p.keys) > 0 }); i >= 0 {
		if s, err := evaluateConfig(ctx, append(l.selectConfig(), string(pins[i].node))...); err != nil || !pins[i].isInForce(s) {
			defects = append(defects, notPinned)
		}
	}
	return defects
}

const notPinned = "root's ssh does not use the pinned host key: " + pinsFile + " must be current and be included by " +
	"/etc/ssh/ssh_config, and no earlier line may set HostKeyAlgorithms or KnownHostsCommand for the nodes"
