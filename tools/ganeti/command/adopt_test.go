package command

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/tools/console"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/adopt"
	"rolekey/tools/ganeti/ganetitest"
)

func TestAdoptRefusesWrongInput(t *testing.T) {
	key := ganetitest.MakeKey("alice")
	private := filepath.Join(t.TempDir(), "id")
	if err := os.WriteFile(private, []byte("-----BEGIN OPENSSH PRIVATE KEY-----\nc2VjcmV0\n-----END OPENSSH PRIVATE KEY-----\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		"one argument too many":        {"cluster.example.com"},
		"--name:":                      {"--name", "a b"},
		"has an empty value":           {"--recovery-recipient", ""},
		"--recovery-recipient /nosuch": {"--recovery-recipient", "/nosuch"},
		"private":                      {"--recovery-recipient", private},
		"give --force":                 {"--recovery-recipient", "-"},
		"together with --ssh-key":      {"--admin", "alice"},
		"Give one --admin":             {"--admin", "alice", "--admin", "bob", "--ssh-key", key},
		"--admin: name":                {"--admin", "-x", "--ssh-key", key},
		"--ssh-key: line 1":            {"--admin", "alice", "--ssh-key", `command="true" ` + key},
		"not a node of Ganeti":         {"--recovery-recipient", key},
	} {
		var out, errs bytes.Buffer
		code := run(t.Context(), append([]string{"adopt", "--root", t.TempDir()}, args...), console.NewStreams(t.Context(), strings.NewReader(""), &out, &errs, nil))
		if code != 1 || out.Len() > 0 || !strings.Contains(errs.String(), want) || strings.Contains(errs.String(), "c2VjcmV0") {
			t.Errorf("%q: exit %d, %q, %q; want %q", args, code, &out, &errs, want)
		}
	}
}

func TestAdoptReadsKeys(t *testing.T) {
	first, second := ganetitest.MakeKey("first"), ganetitest.MakeKey("second")
	f := adoptFlags{force: true, admins: []string{"alice"}, sshKeys: []string{"-", second}, recipients: []string{first, first}}
	opts, err := f.readOptions(strings.NewReader(first+" alice@laptop\n"), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if string(opts.Admin.Keys) != first+" alice@laptop\n"+second+"\n" || len(opts.Recipients) != 1 || opts.Admin.Fingerprints[1] != ganetitest.DescribeLine(second).Fingerprint {
		t.Errorf("%+v, %q", opts, opts.Admin.Keys)
	}
}

// adoptInMemory runs adopt on a Ganeti cluster that passes the checks, and in which every step fails.
func adoptInMemory(t *testing.T, f adoptFlags, asJSON bool, answer string, change func(*ganetitest.Cluster)) (code int, out, errs string) {
	c := ganetitest.NewCluster(3, 3)
	for _, n := range c.Config.Nodes {
		c.Machine(n.Name).Authorized = append(c.Machine(n.Name).Authorized, ganetitest.MakeKey("alice")+" alice\x1b[2J")
	}
	c.Rolekey = func(*ganetitest.Machine, []byte, []string) ganeti.Result {
		return ganeti.Result{Stdout: `{"state":"none"}`}
	}
	change(c)
	var stdout, stderr bytes.Buffer
	a := &app{In: strings.NewReader(answer), Out: &safetext.Writer{Out: &stdout}, Err: &safetext.Writer{Out: &stderr}, asJSON: asJSON}
	code = a.reportError(a.runAdoption(t.Context(), &adopt.Adopter{
		Options: adopt.Options{Mode: cluster.GanetiFull, Recipients: []string{"age1"}},
		Self:    c.Config.Master, Local: c.Machine(c.Config.Master), CheckVersion: func(string) error { return nil },
		Connect: func(ganeti.Config) map[cluster.Name]ganeti.Machine { return c.ListMachines() },
		Lock:    func(context.Context) (func(), error) { return nil, errors.New("no lock") },
	}, f))
	return code, stdout.String(), stderr.String()
}

func TestAdoptAsksAndReports(t *testing.T) {
	keep := func(*ganetitest.Cluster) {}
	offline := func(c *ganetitest.Cluster) { c.Config.Nodes[2].Offline = true }
	for _, c := range []struct {
		flags     adoptFlags
		answer    string
		change    func(*ganetitest.Cluster)
		code      int
		out, errs string
	}{
		{adoptFlags{dryRun: true}, "", keep, 0, "goes   ssh-ed25519 SHA256:", ""},
		{adoptFlags{dryRun: true}, "", offline, 1, "stays  ssh-ed25519", "Advice: bring it back"},
		{adoptFlags{force: true}, "", offline, 1, "", "Nothing was changed"},
		{adoptFlags{}, "", keep, 13, "SSH lease of 30 days", "Declined"},
		{adoptFlags{}, "y\n", keep, 1, "", "Run the command again"},
		{adoptFlags{force: true}, "", keep, 1, "", "no lock"},
	} {
		code, out, errs := adoptInMemory(t, c.flags, false, c.answer, c.change)
		if code != c.code || !strings.Contains(out, c.out) || !strings.Contains(errs, c.errs) || strings.Contains(out, "\x1b") {
			t.Errorf("%+v: exit %d\n%s\n%s", c, code, out, errs)
		}
		code, out, _ = adoptInMemory(t, c.flags, true, c.answer, c.change)
		var report adoptionJSON
		err := json.Unmarshal([]byte(out), &report)
		if failed := len(report.Problems) > 0 || report.Error != ""; code != c.code || code != 13 && (err != nil || failed != (code != 0)) {
			t.Errorf("%+v with --json: exit %d, %v\n%s", c, code, err, out)
		}
	}
}
