package sshfiles

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// clientFiles is the in-memory state of the ssh client's files: known_hosts and the drop-in for
// ssh_config.
type clientFiles struct {
	wrote map[string]string // the content that was written last, by path
	from  *clientFacts      // the inputs of the last successful write; nil if the files may be out of date
	since time.Time         // when the inputs last changed
}

// clientFacts holds the inputs from which known_hosts and the ssh_config drop-in are generated.
type clientFacts struct {
	hosts  []sshkeys.Host
	config sshkeys.ClientConfig // its Bind field is left nil, because functions cannot be compared
	own    []netip.Addr         // addresses to connect from
}

func (c clientFacts) equals(o *clientFacts) bool {
	return o != nil && reflect.DeepEqual(c.config, o.config) && slices.Equal(c.own, o.own) && slices.EqualFunc(c.hosts, o.hosts, isSameHost)
}

func isSameHost(a, b sshkeys.Host) bool {
	return a.Node == b.Node && a.Name == b.Name && a.Port == b.Port &&
		slices.Equal(a.Addresses, b.Addresses) && slices.EqualFunc(a.Keys, b.Keys, cluster.SSHKey.Equal)
}

// FindClientDelay returns how long the caller may postpone Derive, which updates the ssh client's
// files. Postponing saves writes when many nodes join at once. A delay is allowed only if two
// conditions hold: this node has no key for logging in to others, and the update would only add new
// nodes.
func (f *Files) FindClientDelay(v *candmap.View) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	from := f.client.from
	if from == nil || v.Roster == nil || !sshd.Managed(v) || sshd.ForbidsReach(v) || len(from.config.Identities) > 0 || v.Map.Candidate(f.cfg.Node) != nil {
		return 0
	}
	delay := candmap.ChoosePaceInterval(len(from.hosts)) - time.Since(f.client.since)
	if delay <= 0 || !onlyAddsHosts(from.hosts, Hosts(v.Roster)) {
		return 0
	}
	return delay
}

// onlyAddsHosts reports whether next consists of all hosts of old, unchanged, and at least one more.
// Both lists must be in the same order.
func onlyAddsHosts(old, next []sshkeys.Host) bool {
	kept := 0
	for _, h := range next {
		if kept < len(old) && isSameHost(h, old[kept]) {
			kept++
		}
	}
	return kept == len(old) && len(next) > kept
}

// Derive updates known_hosts and the ssh_config drop-in to match the roster. If check is true, it reads
// the files and repairs any difference. Otherwise it touches them only if the roster, or this node's
// keys or addresses, have changed.
func (f *Files) Derive(ctx context.Context, v *candmap.View, check bool) error {
	if v.Roster == nil {
		return nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	set, err := f.cfg.SSHD.Settings(ctx)
	if err != nil {
		if !sshd.Managed(v) {
			return nil
		}
		return err
	}

	if !sshd.Managed(v) || sshd.ForbidsReach(v) {
		return f.removeClient(set, v.Map.Cluster)
	}

	from, fromErr := f.clientFacts(set, v, check)
	if !from.equals(f.client.from) {
		f.client.since = time.Now()
	} else if !check && fromErr == nil {
		return nil
	}

	f.hostNodes().record(from.hosts)
	block, blockErr := f.makeHostBlock(v.Map.Cluster, from.hosts)
	f.deriveRosterHosts(block)
	report, err := f.asWriter(set.KnownHosts).Apply(block)
	f.noteClient(set.KnownHosts.Path, string(block.Bytes()), report.Changed, err)
	err = errors.Join(fromErr, blockErr, err, f.writeDropIn(from))

	f.client.from = nil
	if err == nil {
		f.client.from = &from
	}
	return err
}

// clientFacts collects what the ssh client's files depend on. Unless check is true, it assumes that the site's
// ssh_config has not changed since the files were last written.
func (f *Files) clientFacts(set *sshd.Settings, v *candmap.View, check bool) (clientFacts, error) {
	c := sshkeys.ClientConfig{LocalUser: set.Account.Name, User: set.Account.Name, KnownHosts: set.KnownHosts.Path}

	// ssh uses only the first GlobalKnownHostsFile line. The drop-in's would hide the site's files, with
	// their @revoked and @cert-authority lines.
	if last := f.client.from; last != nil && !check {
		c.RosterHosts = last.config.RosterHosts
	} else if !sshkeys.SetsGlobalKnownHosts(f.cfg.Paths.In("/etc/ssh/ssh_config"), f.cfg.Paths.SSHDropIn()) {
		c.RosterHosts = f.cfg.Paths.RosterHosts()
	}

	var entry []cluster.SSHKey
	if own := v.Map.Candidate(f.cfg.Node); own != nil {
		entry = own.SSH
	}
	var err error
	c.Identities, c.Agent, err = f.cfg.Identities(f.cfg.Node, entry)
	return clientFacts{Hosts(v.Roster), c, SourcesOf(f.cfg.Addresses, v.Roster, f.cfg.Node).own}, err
}

// noteClient records the result of writing one of the ssh client's files. If err is nil, it stores the
// text that was written.
//
// Writing the same text twice should leave the file as it is. If the second write changes the file,
// another program must have edited the file in between. noteClient then counts a repair.
func (f *Files) noteClient(path, text string, changed bool, err error) {
	if changed && f.client.wrote[path] == text {
		f.repairs.count(path, 1)
	}
	if err != nil {
		return
	}
	if f.client.wrote == nil {
		f.client.wrote = map[string]string{}
	}
	f.client.wrote[path] = text
}

// Hosts returns the nodes of the roster for known_hosts.
func Hosts(r *candmap.Roster) []sshkeys.Host {
	hosts := slices.Grow([]sshkeys.Host(nil), len(r.Nodes()))
	for _, n := range r.Nodes() {
		hosts = append(hosts, sshkeys.Host{Node: n.UUID, Name: n.Name, Addresses: n.Addresses, Port: n.Ports.SSH, Keys: n.HostKeys})
	}
	return hosts
}

// dropIn returns the text of the drop-in of ssh_config.
func (c clientFacts) dropIn() ([]byte, error) {
	config := c.config
	config.Bind = Sources{own: c.own, route: routeFrom}.To
	return config.Render(c.hosts)
}

func (f *Files) writeDropIn(from clientFacts) error {
	text, renderErr := from.dropIn()
	if text == nil {
		return renderErr
	}
	path := f.cfg.Paths.SSHDropIn()
	changed, err := sshkeys.WriteClientConfig(path, text)
	f.noteClient(path, string(text), changed, err)
	return errors.Join(renderErr, err)
}

// listClientFiles returns the paths of the ssh client's files that currently have entries for the given
// cluster: known_hosts, the ssh_config drop-in, or both.
func (f *Files) listClientFiles(set *sshd.Settings, id cluster.UUID) (paths []string) {
	if f.hasHostLines(set, id) {
		paths = append(paths, set.KnownHosts.Path)
	}
	if path := f.cfg.Paths.SSHDropIn(); atomicfile.Exists(path) {
		paths = append(paths, path)
	}
	return paths
}

// hasHostLines reports whether known_hosts has markers or lines of the given cluster.
func (f *Files) hasHostLines(set *sshd.Settings, id cluster.UUID) bool {
	text, _ := readKeys(set.KnownHosts.Path) // if noded cannot read the file, it has not written to it either
	empty, _ := f.makeHostBlock(id, nil)     // on error, Splice fails too
	_, report, err := sshkeys.Splice(text, empty)
	if err != nil {
		return bytes.Contains(text, []byte(" ROLEKEY "+id.String()))
	}
	return report.Changed
}

// makeHostBlock returns the known_hosts block for hosts. The block also replaces the cluster's lines
// outside its markers.
func (f *Files) makeHostBlock(id cluster.UUID, hosts []sshkeys.Host) (sshkeys.Block, error) {
	block, err := sshkeys.KnownHostsBlock(id, hosts)
	block.HasNode = f.hostNodes().has
	return block, err
}

// removeClient removes the cluster's entries from known_hosts, and deletes the ssh_config drop-in. It
// does not touch a file without such entries, because the site's own tools may manage it as a link or a
// read-only file.
func (f *Files) removeClient(set *sshd.Settings, id cluster.UUID) error {
	f.client = clientFiles{}
	empty, err := f.makeHostBlock(id, nil)
	if err == nil && f.hasHostLines(set, id) {
		_, err = f.asWriter(set.KnownHosts).Apply(empty)
	}
	if path := f.cfg.Paths.SSHDropIn(); !atomicfile.Missing(path) {
		err = errors.Join(err, sshkeys.RemoveClientConfig(path))
	}
	return err
}
