package ganeti

import (
	_ "embed"
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"rolekey/internal/task"
	"rolekey/tests/harness/machines"
)

//go:embed site.yml
var sitePlaybook string

// siteData has the variables of site.yml.
type siteData struct {
	People      string `json:"people"`
	Machines    string `json:"machines"`
	ClientFirst string `json:"client_first"`
	ServerFirst string `json:"server_first"`
	ServerLast  string `json:"server_last"`
}

// applyTo runs Ansible on each machine, as ansible-pull or Puppet's agent would.
func (d siteData) applyTo(t testing.TB, c *Cluster) {
	t.Helper()
	vars, err := json.Marshal(d)
	if err != nil {
		t.Fatal(err)
	}
	task.ForEach(c.Machines, 2, func(_ int, m *machines.Machine) {
		r, err := m.Run(t.Context(), "set -o pipefail; cd /srv/site && cat >vars.yml && LC_ALL=C.UTF-8 ansible-playbook site.yml </dev/null 2>&1 | cat", string(vars))
		if err != nil || r.Code != 0 {
			t.Errorf("Ansible on %s: %v, %+v", m.Name, err, r)
		}
	})
}

var ownFileRecipe = regexp.MustCompile(`(?m)^  Match User root\n(      .*\n)+`)

// TestSiteWithTemplates: Ansible keeps the keys in /etc/ssh/userkeys, and both configurations of SSH.
func TestSiteWithTemplates(t *testing.T) {
	var data siteData
	prepare := func(t testing.TB, c *Cluster) {
		data = siteData{Machines: c.makeRootKey(t, "rsa", "ganeti"), People: Must(t, c.Node(1), "ssh-keygen -y -f "+AdminKey)}
		for _, m := range c.Machines {
			c.copyKeys(t, m)
			Must(t, m, "rm .ssh/authorized_keys && mkdir -p /srv/site /etc/ssh/userkeys/root.d && cat >/srv/site/site.yml", sitePlaybook)
		}
		data.applyTo(t, c)
	}
	onSite(t, Spec{Prepare: prepare, NoSSHInit: true}, []string{"ansible-core"}, func(w *world, t *testing.T) {
		key, shared, before := w.readFingerprint(t, ganetiKey), data.Machines, w.hashFiles(t, siteFiles)
		w.wantOutput(t, 1, w.Adopt()+" --dry-run", "Include /etc/ssh/ssh_config.d/*.conf", "HostKey /etc/ssh/ssh_host_ed25519_key", "no demotion revokes the key "+key)
		data.ClientFirst, data.ServerFirst = "Include /etc/ssh/ssh_config.d/*.conf", "HostKey /etc/ssh/ssh_host_ed25519_key"
		data.applyTo(t, w.Cluster)
		out := w.wantOutput(t, 0, w.Adopt(), key+" in /etc/ssh/userkeys/root.d/ganeti", "release needs those lines back")
		if strings.Contains(out, promise) {
			t.Error("the adoption makes the promise")
		}
		w.modifyNode(t, "-C no --auto-promote node3")
		Must(t, w.Node(3), plainSSH+"node2 true")
		w.wantOutput(t, 3, status, key)
		w.wantFailuresShown(t)

		data.Machines, data.ServerLast = "", ownFileRecipe.FindString(out)
		data.applyTo(t, w.Cluster)
		for _, m := range w.nodes {
			m.Await(t, "grep -q ROLEKEY .ssh/rolekey_keys")
		}
		wantFailure(t, w.Node(3), 255, plainSSH+"node2 true", "Permission denied")
		w.wantOutput(t, 0, w.Adopt(), promise)
		w.drainWithoutSuccessor(t, "node4", "node3")
		w.joinFifth(t)
		w.wantOutput(t, 0, status)

		w.wantOutput(t, 3, release+" --dry-run", "authorize "+key)
		data.Machines = shared
		data.applyTo(t, w.Cluster)
		w.wantOutput(t, 0, release)
		w.wantFlag(t, false)
		if after := w.hashFiles(t, siteFiles); !strings.HasPrefix(after, before) {
			t.Errorf("the site's files have changed from\n%sto\n%s", before, after)
		}
		w.modifyNode(t, "--drained=yes --auto-promote node4")
	})
}
