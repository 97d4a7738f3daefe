package host

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/internal/atomicfile"
	"rolekey/internal/machinekey"
)

// rolekeyKeyFiles are the names under which noded may keep the key of a candidate. ssh skips missing ones.
var rolekeyKeyFiles = []string{"id", "id.next", "id.other", agentKeyFile, "agent.next.pub"}

// agentKeyFile exists if the key is in noded's agent.
const agentKeyFile = "agent.pub"

// appendClusterName adds the settings with which "ssh CLUSTERNAME" reaches Ganeti's master. Any node may
// become that, so the host keys of all count, as did the key that Ganeti copies to all of them.
func (l *Local) appendClusterName(text []byte, pins []pin) []byte {
	master := pin{hosts: l.listClusterHosts()}
	from := l.findPrimaryAddress()
	for _, p := range pins {
		master.keys = append(master.keys, p.keys...)
		master.hosts = slices.DeleteFunc(master.hosts, func(host string) bool { return slices.Contains(p.hosts, host) })
	}
	if len(master.hosts) == 0 || len(master.keys) == 0 || !from.IsValid() {
		return text
	}

	match := fmt.Sprintf("Match localuser %s host %s", findAccount(), strings.Join(master.hosts, ","))
	text = fmt.Appendf(slices.Clip(text),
		"\n# Ganeti's master, whichever node that is.\n%s\n\tKnownHostsCommand %s\n\tBindAddress %s\n",
		match, master.renderCommand(), from)

	for _, name := range rolekeyKeyFiles {
		text = fmt.Appendf(text, "\tIdentityFile %s\n", quotePath(filepath.Join(l.layout.SSHDir(), name)))
	}
	for _, name := range defaultKeyFiles { // an IdentityFile hides them
		if name == machinekey.PostQuantumFile && !atomicfile.Exists(l.inRootSSH(name)) {
			continue // otherwise the file would count as changed after each upgrade from, or rollback to, 0.6.0
		}
		text = fmt.Appendf(text, "\tIdentityFile %s\n", quotePath(l.inRootSSH(name)))
	}

	return fmt.Appendf(text, "%s exec \"test -e '%s'\"\n\tIdentityAgent %s\n", match,
		filepath.Join(l.layout.SSHDir(), agentKeyFile), quotePath(l.layout.SSHAgentSock()))
}

// listClusterHosts returns the name, the short name and the address of Ganeti's cluster.
func (l *Local) listClusterHosts() []string {
	name, err := l.readName("cluster_name")
	if err != nil {
		return nil
	}
	short, _, _ := strings.Cut(string(name), ".")
	hosts := slices.Compact([]string{string(name), short})
	text, _ := readOptional(l.inGaneti("ssconf_master_ip"))
	if a, err := netip.ParseAddr(strings.TrimSpace(string(text))); err == nil && a.Zone() == "" {
		hosts = append(hosts, a.String())
	}
	return hosts
}

// findPrimaryAddress returns the address from which the other nodes accept this one's key, or zero. On the
// master, the kernel would choose the cluster's address.
func (l *Local) findPrimaryAddress() netip.Addr {
	self, _, _ := l.ReadNames()
	if nodes, _ := l.readAddresses(); len(nodes[self]) > 0 {
		return nodes[self][0]
	}
	return netip.Addr{}
}
