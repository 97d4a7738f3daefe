package cli

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/masterd/state"
	"rolekey/tools/cli/clitest"
	"rolekey/tools/console/termtest"
)

func writeTemp(t *testing.T, parts ...[]byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file.pem")
	if err := os.WriteFile(path, bytes.Join(parts, nil), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestRenewCryptoAsks(t *testing.T) {
	for _, c := range []struct {
		args string
		want map[string]any
	}{
		{"--new-ssh-keys --ssh-key-type=ecdsa --ssh-key-bits=384", map[string]any{"new_ssh_keys": true, "ssh_key_type": "ecdsa", "ssh_key_bits": 384.0}},
		{"--new-node-certificates --node node1", map[string]any{"new_node_certificates": true, "node_name": "node1"}},
		{"--new-gossip-key --new-signing-keys --dry-run", map[string]any{"new_gossip_key": true, "new_signing_keys": true, "dry_run": true}},
		{"--new-rapi-certificate -f", map[string]any{"new_rapi_certificate": true}},
		{"--new-service-authorities --now --authority etcd", map[string]any{"new_service_authorities": true, "now": true, "authority": "etcd"}},
		{"--all --now -f", map[string]any{
			"new_cluster_certificate": true, "new_signing_keys": true, "new_gossip_key": true, "new_ssh_keys": true, "new_rapi_certificate": true,
			"new_service_authorities": true, "now": true,
		}},
		{"--all --force", map[string]any{
			"new_cluster_certificate": true, "new_signing_keys": true, "new_gossip_key": true, "new_ssh_keys": true, "new_rapi_certificate": true,
			"new_service_authorities": true,
		}},
	} {
		m := upgraded(t, 1)
		var got map[string]any
		m.b.OnSubmit = func(id int64, op map[string]any) {
			got = op
			u := succeeds(`[]`)
			u.ID = id
			m.b.Do(state.KindJobUpdate, u)
		}
		r := m.run(Cluster, append([]string{"renew-crypto"}, strings.Fields(c.args)...)...)
		c.want["OP_ID"] = "OP_CLUSTER_RENEW_CRYPTO"
		if r.code != ExitOK || r.out != "" || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, opcode %v, want %v", c.args, r, got, c.want)
		}
		if strings.Contains(r.err, "have been replaced") == strings.Contains(c.args, "dry-run") {
			t.Errorf("%s says %q", c.args, r.err)
		}
	}
}

func TestRenewAllFollowsSSHSetup(t *testing.T) {
	for _, setup := range []bool{false, true} {
		m := upgraded(t, 1)
		m.b.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHSetup: &setup}})
		m.b.OnSubmit = func(id int64, op map[string]any) {
			if (op["new_ssh_keys"] == true) != setup || op["new_cluster_certificate"] != true {
				t.Errorf("SSH setup %v: opcode %v", setup, op)
			}
			u := succeeds(`[]`)
			u.ID = id
			m.b.Do(state.KindJobUpdate, u)
		}
		r := m.script(Cluster, "renew-crypto", "--all", "-f", "--json")
		if r.code != ExitOK || strings.Contains(r.err, "root's keys are not replaced") == setup {
			t.Errorf("SSH setup %v: %+v", setup, r)
		}
	}
}

func TestRenewCryptoNamesWhatWaits(t *testing.T) {
	m := upgraded(t, 1)
	m.b.OnSubmit = func(id int64, op map[string]any) {
		if op["step"] != true {
			t.Errorf("opcode %v", op)
		}
		u := succeeds(`[["rotation_waits","authority etcd waits"]]`)
		u.ID = id
		m.b.Do(state.KindJobUpdate, u)
	}
	r := m.run(Cluster, "renew-crypto", "--new-service-authorities", "--step", "--json")
	if r.code != ExitPending || !strings.Contains(r.err, "not finished: authority etcd waits") || !strings.Contains(r.out, `"waiting"`) {
		t.Errorf("%+v", r)
	}
}

// A refused command has changed nothing.
func TestRenewCryptoRefuses(t *testing.T) {
	m := upgraded(t, 1)
	m.b.OnSubmit = func(int64, map[string]any) { t.Error("a job was made") }
	cert, key := clitest.MakeWebPEM(t, time.Now().Add(time.Hour))
	_, other := clitest.MakeWebPEM(t, time.Now().Add(time.Hour))
	old, oldKey := clitest.MakeWebPEM(t, m.b.Now().Add(-time.Hour))
	for _, c := range []struct{ args, says string }{
		{"", "Please say what to renew"},
		{"--new-rapi-certificate --rapi-certificate x", "Only one of the --new-rapi-certificate and --rapi-certificate options can be specified at the same time."},
		{"--rapi-certificate /nonexistent", "Unable to load X509 certificate from /nonexistent"},
		{"--rapi-certificate " + writeTemp(t, cert), "its private key is missing"},
		{"--rapi-certificate " + writeTemp(t, key), "it contains none in PEM"},
		{"--rapi-certificate " + writeTemp(t, []byte("rubbish")), "it contains none in PEM"},
		{"--rapi-certificate " + writeTemp(t, cert, other) + " --new-ssh-keys", "do not belong together"},
		{"--rapi-certificate " + writeTemp(t, old, oldKey), "is valid only from"},
		{"--rapi-certificate " + writeTemp(t, cert, key) + " --rapi-key " + writeTemp(t, key), "already contains a key"},
		{"--rapi-key x --new-ssh-keys", "--rapi-key works only with"},
		{"--all --node node1", "whole cluster"},
		{"--new-gossip-key --ssh-key-type rsa", "work only with --new-ssh-keys"},
		{"--new-ssh-keys --ssh-key-type dsa", "dsa"},
		{"--step", "only with --new-service-authorities"},
		{"--all --step", "only with --new-service-authorities"},
		{"--new-gossip-key --now", "--now works only with"},
		{"--resume --step", "only one of them, and no other option"},
		{"--status --abort", "only one of them, and no other option"},
		{"--resume --all", "only one of them, and no other option"},
		{"--new-confd-hmac-key", "--new-gossip-key"},
		{"--new-cluster-domain-secret", "--new-signing-keys"},
	} {
		m.fail(ExitFailed, c.says, Cluster, append([]string{"renew-crypto"}, strings.Fields(c.args)...)...)
	}
	m.fail(ExitDeclined, "The cluster itself is not interrupted", Cluster, "renew-crypto", "--new-cluster-certificate")
	if s, err := m.b.State(); err != nil || len(s.RAPI.Cert) > 0 {
		t.Errorf("a certificate was installed: %v", err)
	}
}

// Ganeti checks the administrator's own certificate, but then does not install it.
func TestRenewCryptoInstallsOwnCertificate(t *testing.T) {
	m := upgraded(t, 1)
	cert, key := clitest.MakeWebPEM(t, time.Now().Add(time.Hour))
	for _, args := range [][]string{
		{"--rapi-certificate", writeTemp(t, key, cert)},
		{"--rapi-certificate", writeTemp(t, cert), "--rapi-key", writeTemp(t, key)},
	} {
		var out map[string]any
		m.wantJSON(&out, Cluster, append([]string{"renew-crypto", "--json"}, args...)...)
		if want := map[string]any{"job": nil, "rapi_certificate_installed": true, "unreachable": []any{}, "remaining": []any{}, "findings": []any{}}; !reflect.DeepEqual(out, want) {
			t.Errorf("%v: %v", args, out)
		}
		s, err := m.b.State()
		if err != nil || !bytes.Equal(s.RAPI.Cert, cert) || !bytes.Equal(s.RAPI.Key.Reveal(), key) {
			t.Fatalf("%v: it is not installed: %v", args, err)
		}
		m.b.Do(state.KindRAPICert, state.RAPICertChange{})
	}
	m.want(Cluster, "renew-crypto", "--dry-run", "--rapi-certificate", writeTemp(t, key, cert))
	if s, err := m.b.State(); err != nil || len(s.RAPI.Cert) > 0 {
		t.Errorf("a dry run installs it: %v", err)
	}
}

func TestRenewCryptoStatus(t *testing.T) {
	m := upgraded(t, 1)
	m.fail(ExitFailed, "There is no renewal", Cluster, "renew-crypto", "--status")
	u := succeeds(`[]`)
	u.Progress = []string{"gossip key: used by 1 of 1 nodes"}
	u.Unreachable = &[]state.Unreachable{{Node: "node9.lab.test"}}
	m.ends(u)
	m.fail(ExitPending, "node9.lab.test", Cluster, "renew-crypto", "--new-gossip-key")
	var out map[string]any
	if m.wantJSON(&out, Cluster, "renew-crypto", "--status", "--json"); out["id"] != 1.0 || out["status"] != "success" {
		t.Errorf("%v", out)
	}
	if text := m.want(Cluster, "renew-crypto", "--status"); !strings.Contains(text, "used by 1 of 1") || !strings.Contains(text, "still to be renewed: none") {
		t.Errorf("%s", text)
	}
	s, err := m.b.State()
	if err != nil {
		t.Fatal(err)
	}
	id := s.Candidates()[0].UUID
	m.b.Do(state.KindNodesCerts, state.NodesCerts{Stale: []state.StaleNode{{Node: id, Since: m.b.Now()}, {Node: id, Signing: true}}})
	if text := m.want(Cluster, "renew-crypto", "--status"); !strings.Contains(text, "certificates, signing key") {
		t.Errorf("%s", text)
	}
	if m.wantJSON(&out, Cluster, "renew-crypto", "--status", "--json"); out["authorities"] != 1.0 || len(out["behind"].([]any)) != 1 {
		t.Errorf("%v", out)
	}
	m.fail(ExitPending, "node9.lab.test", Cluster, "renew-crypto", "--resume")
	m.fail(ExitFailed, "has finished: success", Cluster, "renew-crypto", "--abort")
}

// showOnTerminal runs gnt-cluster with a terminal as standard error, and returns the lines that stay on it.
func (m *machine) showOnTerminal(args string) (code int, lines []string) {
	m.t.Setenv("TERM", "vt100")
	text := termtest.Capture(m.t, func(tty *os.File) {
		code = m.runAs(func(*app) {}, io.Discard, tty, Cluster, strings.Fields(args)...)
	})
	for _, line := range termtest.Render(text, 200) {
		if line = strings.TrimRight(line, " "); line != "" {
			lines = append(lines, line)
		}
	}
	return code, lines
}

func TestRenewCryptoOnATerminal(t *testing.T) {
	const (
		gossip, ssh = "Renewed the gossip key on 3 of 3 nodes", "Renewed the SSH key (ed25519) on 3 of 3 master candidates"
		info        = " - INFO: "
		spread      = "effective on 3 of 3 nodes"
		offline     = "effective on 2 of 2 nodes; offline and not counted: node3"
	)
	for name, c := range map[string]struct {
		option, spread string
		status         state.JobStatus
		log, want      []string
		code           int
	}{
		"one line for each kind": {spread: spread, log: []string{info + gossip, info + ssh}, want: []string{gossip, ssh}},
		"another master":         {spread: spread, log: []string{info + gossip, info + gossip, info + ssh}, want: []string{gossip, ssh}},
		"an offline node":        {spread: offline, log: []string{info + ssh}, want: []string{ssh, offline}},
		"a warning":              {spread: spread, log: []string{" - WARNING: a hook failed", info + ssh}, want: []string{ssh, "WARNING: a hook failed"}},
		"an older master":        {spread: spread, want: []string{"All requested certificates and keys have been replaced.", spread}},
		"canceled": {
			status: state.JobCanceled, spread: spread, log: []string{info + gossip, info + "Canceled the renewal of SSH keys"},
			code: ExitFailed, want: []string{gossip, "Canceled the renewal of SSH keys", spread, "Job 1 has been canceled"},
		},
		"a dry run": {
			option: " --dry-run", log: []string{info + "Dry run: would replace SSH keys", info + "Dry run: nothing was changed."},
			want: []string{"Would replace SSH keys", "Nothing was changed."},
		},
	} {
		m, u := upgraded(t, 1), succeeds(`[]`)
		if u.Progress = []string{c.spread, "gossip key: retire: 3 of 3 nodes"}; c.spread == "" {
			u.Progress = nil
		}
		if c.status != "" {
			u.Status = c.status
		}
		for _, text := range c.log {
			u.Log = append(u.Log, state.LogLine{Text: text})
		}
		m.ends(u)
		args := "renew-crypto --new-gossip-key --new-ssh-keys" + c.option
		if code, got := m.showOnTerminal(args); code != c.code || !slices.Equal(got, c.want) {
			t.Errorf("%s: exit code %d, %q, want %q", name, code, got, c.want)
		}
		if code, got := m.showOnTerminal("renew-crypto --resume"); len(c.log) > 0 && (code != c.code || !slices.Equal(got, c.want)) {
			t.Errorf("%s, --resume: exit code %d, %q, want %q", name, code, got, c.want)
		}
		if r := m.script(Cluster, strings.Fields(args)...); r.out != "" || c.code == ExitOK && strings.Contains(r.err, "Renewed") {
			t.Errorf("%s, in a pipe: %+v", name, r)
		}
	}
}
