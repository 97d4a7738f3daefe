package sshfiles

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

func (m *machine) locateKnownHosts() string {
	return filepath.Join(m.cfg.Paths.RootHome(), ".ssh/known_hosts")
}

// derive writes the client's files for a roster of the given nodes, and returns its view.
func (m *machine) derive(nodes ...candmap.RosterNode) *candmap.View {
	m.t.Helper()
	v := view(time.Hour)
	var err error
	if v.Roster, err = ct.BuildRoster(nodes, nil); err == nil {
		err = m.Derive(m.t.Context(), v, true)
	}
	if err != nil {
		m.t.Fatal(err)
	}
	return v
}

// rewriteKnownHosts runs a shell script, in which $0 is known_hosts.
func (m *machine) rewriteKnownHosts(script string) {
	m.t.Helper()
	if out, err := exec.CommandContext(m.t.Context(), "sh", "-ec", script, m.locateKnownHosts()).CombinedOutput(); err != nil {
		m.t.Fatalf("%s: %v: %s", script, err, out)
	}
}

func renderHosts(t *testing.T, id cluster.UUID, r *candmap.Roster) string {
	t.Helper()
	block, err := sshkeys.KnownHostsBlock(id, Hosts(r))
	if err != nil {
		t.Fatal(err)
	}
	return string(block.Bytes())
}

// TestRewrittenHostLinesAreWithdrawn: a program rewrites known_hosts while noded is stopped. Meanwhile
// one node gets a new host key, one a new name, and one is removed. Then the node itself leaves.
func TestRewrittenHostLinesAreWithdrawn(t *testing.T) {
	suite.RequirePrograms(t, "ssh-keygen")
	rekeyed, renamed := ct.RosterNode(2), ct.RosterNode(3)
	rekeyed.HostKeys = []cluster.SSHKey{ct.SSHKey("new", 2)}
	renamed.Name = "renamed.example.com"
	theirs := renderHosts(t, cluster.UUID{7}, ct.Roster(9))
	others := theirs + strings.Join(strings.Fields(strings.Split(renderHosts(t, ct.Cluster, ct.Roster(2)), "\n")[1])[:3], " ") + "\n"

	for _, script := range []string{
		`ssh-keygen -H -f "$0"`,
		`sort -o "$0" "$0"`,
		`sort -ru -o "$0" "$0"`,
		`ssh-keygen -H -f "$0"; sort -u -o "$0" "$0"`,
		`sed -i '/^#/d' "$0"`,
		`cp "$0" "$0.x"; ssh-keygen -H -f "$0.x"; grep rolekey: "$0.x" >>"$0"`,
	} {
		for _, leaves := range []bool{false, true} {
			m := newMachine(t)
			m.derive(ct.RosterNode(1), ct.RosterNode(2), ct.RosterNode(3), ct.RosterNode(4))
			known := m.locateKnownHosts()
			m.write(known, m.read(known)+others)
			m.rewriteKnownHosts(script)

			var want string
			for l := range strings.Lines(m.read(known)) {
				isOurs := strings.Contains(l, ct.Cluster.String()) || (strings.Contains(l, "rolekey:") && !strings.Contains(l, ct.NodeID(9).String()))
				if !isOurs {
					want += l
				}
			}

			m.Files = New(m.cfg)
			block := ""
			if !leaves {
				block = renderHosts(t, ct.Cluster, m.derive(ct.RosterNode(1), rekeyed, renamed).Roster)
				if got := m.read(m.cfg.Paths.RosterHosts()); got != block {
					t.Errorf("%s: the roster's file is\n%s\nwant\n%s", script, got, block)
				}
			} else if err := m.remove(t.Context()); err != nil {
				t.Fatal(err)
			}

			if got := m.read(known); !strings.Contains(got, block) || strings.Replace(got, block, "", 1) != want {
				t.Errorf("%s: got\n%s\nwant the block\n%s\nand\n%s", script, got, block, want)
			}
		}
	}
}

// TestHostLinesOfAnEarlierRelease: without the list of nodes, copies for the roster's nodes go, and those
// for other nodes are reported.
func TestHostLinesOfAnEarlierRelease(t *testing.T) {
	m := newMachine(t)
	m.derive(ct.RosterNode(1), ct.RosterNode(2), ct.RosterNode(3))
	m.rewriteKnownHosts(`sed -i '/^#/d' "$0"`)
	if err := os.Remove(filepath.Join(m.cfg.Paths.NodeDir(), hostNodesFile)); err != nil {
		t.Fatal(err)
	}

	m.Files = New(m.cfg)
	v := m.derive(ct.RosterNode(1), ct.RosterNode(2))
	block, stray := renderHosts(t, ct.Cluster, v.Roster), strings.Split(renderHosts(t, ct.Cluster, ct.Roster(3)), "\n")[1]+"\n"
	if got := m.read(m.locateKnownHosts()); got != block+stray {
		t.Errorf("got\n%s\nwant\n%s", got, block+stray)
	}
	if got, want := m.DescribeStrayHosts(t.Context(), v), sshkeys.Comment(ct.NodeID(3))+";"; !strings.Contains(got, want) {
		t.Errorf("got %q, want a message about %s", got, want)
	}

	m.rewriteKnownHosts(`sed -i '$s/rolekey:/mine:/' "$0"`)
	if got := m.DescribeStrayHosts(t.Context(), v); got != "" {
		t.Errorf("after the advice was followed: got %q", got)
	}
}

// TestAdviceForContestedKnownHosts: known_hosts gets no advice that is meant for authorized_keys.
func TestAdviceForContestedKnownHosts(t *testing.T) {
	m := newMachine(t)
	if err := m.Authorize(t.Context(), view(time.Hour), fresh()); err != nil {
		t.Fatal(err)
	}
	for range rivalMany + 1 {
		m.derive(ct.RosterNode(1), ct.RosterNode(2))
		m.rewriteKnownHosts(`sort -o "$0" "$0"`)
	}

	if got := m.repairs.listContestedFiles(m.ListClientPaths()); len(got) != 1 || !strings.HasSuffix(got[0], clientFileAdvice) {
		t.Errorf("got %q, want the advice for the client's files", got)
	}
}

// TestSitesGlobalKnownHostsFileApplies: the drop-in does not hide the file in which a site revokes host keys.
func TestSitesGlobalKnownHostsFileApplies(t *testing.T) {
	m := newMachine(t)
	m.derive(ct.RosterNode(1), ct.RosterNode(2))
	config := m.cfg.Paths.In("/etc/ssh/ssh_config")
	m.write(config+".site", "Host *\n\tglobalknownhostsfile=/etc/ssh/site_hosts\n")

	for text, isOurs := range map[string]bool{
		"Include ssh_config.d/*.conf ssh_config\n# GlobalKnownHostsFile /etc/ssh/site_hosts\n": true,
		"Include ssh_config.d/*.conf\nGlobalKnownHostsFile /etc/ssh/site_hosts\n":              false,
		"Include ssh_config.d/*.conf " + config + ".s*\n":                                      false,
	} {
		v := m.derive(ct.RosterNode(1), ct.RosterNode(2))
		m.write(config, text)
		if got := m.Differences(t.Context(), v); len(got) > 0 {
			t.Errorf("%q: got the differences %q before the next round", text, got)
		}

		m.derive(ct.RosterNode(1), ct.RosterNode(2))
		if got := strings.Contains(m.read(m.cfg.Paths.SSHDropIn()), "\tGlobalKnownHostsFile "); got != isOurs {
			t.Errorf("%q: the drop-in sets GlobalKnownHostsFile: got %t, want %t", text, got, isOurs)
		}
	}
}
