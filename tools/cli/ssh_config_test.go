package cli

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/tests/harness/suite"
)

// TestSSHConfig: ssh itself reads from the configuration how to reach the nodes.
func TestSSHConfig(t *testing.T) {
	suite.RequirePrograms(t, "ssh")
	m := master(t, 3)
	ports := cluster.DefaultPorts
	ports.SSH = 2222
	m.b.Do(state.KindNodeAddress, state.NodeAddress{Node: statetest.ID(2), Ports: &ports})
	file := filepath.Join(t.TempDir(), "config")
	reads := func(host string, want ...string) {
		t.Helper()
		out, err := exec.Command("ssh", "-G", "-F", file, host).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		for _, line := range want {
			if !strings.Contains(strings.ToLower("\n"+string(out)), "\n"+line+"\n") {
				t.Errorf("ssh %s: no %q in\n%s", host, line, out)
			}
		}
	}
	save := func(args ...string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(m.want(Cluster, args...)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save("ssh-config")
	for _, host := range []string{"node2", "node2.lab.test"} {
		reads(host, "hostname 10.77.0.2", "port 2222", "user root", "hostkeyalias node2.lab.test", "stricthostkeychecking true",
			"globalknownhostsfile /dev/null", "updatehostkeys false")
	}
	reads("other.example", "port 22", "stricthostkeychecking ask")
	save("ssh-config", "--jump", "node1", "--user", "deploy")
	reads("node3", "proxyjump node1.lab.test", "user deploy")
	reads("node1", "user deploy")
	if text, err := os.ReadFile(file); err != nil || !strings.Contains(string(text), "ssh-config --jump node1.lab.test --user deploy >") {
		t.Errorf("%v: %s", err, text)
	}
	if text := m.want(Cluster, "ssh-config"); strings.Count(text, "\n    UserKnownHostsFile ~/.ssh/lab.test.known_hosts\n") != 3 {
		t.Error(text)
	}
	known := m.want(Cluster, "ssh-config", "--known-hosts")
	if lines := strings.Split(known, "\n"); len(lines) != 4 || !strings.HasPrefix(lines[1], "node2.lab.test ssh-ed25519 AAAA") {
		t.Errorf("%q", known)
	}
	m.fail(ExitFailed, "Node 'node7' not known", Cluster, "ssh-config", "--jump", "node7")
	m.fail(ExitFailed, "--user", Cluster, "ssh-config", "--user", "a\nProxyCommand x")
}

// TestSSHConfigTakesNoOptions: what a server says cannot add lines to the configuration.
func TestSSHConfigTakesNoOptions(t *testing.T) {
	for _, host := range []map[string]any{
		{"name": "node1.lab.test", "addresses": []string{"fe80::1%a\nProxyCommand x"}},
		{"name": "node1.lab.test\nProxyCommand x", "addresses": []string{"192.0.2.1"}},
		{"name": "node1.lab.test", "addresses": []string{"192.0.2.1"}, "host_keys": []string{"* ssh-ed25519 AAAA"}},
	} {
		m := newMachine(t)
		if host["host_keys"] == nil {
			host["host_keys"] = []string{"ssh-ed25519 " + base64.StdEncoding.EncodeToString(statetest.SSHKey(1, "host").Blob)}
		}
		mux := http.NewServeMux()
		mux.HandleFunc("/2/ssh-hosts", func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(map[string]any{"cluster": "lab.test", "hosts": []any{host}}) // the peer may be gone
		})
		rapitest.ServeUnix(t, m.at.MasterdSock(), mux)
		m.fail(ExitFailed, "", Cluster, "ssh-config")
	}
}
