package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/tools/programs"
)

//testsum:norace these tests start their own program many times

// playEnv makes this test binary act as rolekey.
const playEnv = "ROLEKEY_TEST_PLAY"

func TestMain(m *testing.M) {
	if os.Getenv(playEnv) != "" {
		os.Exit(programs.Run(os.Args))
	}
	os.Exit(m.Run())
}

type result struct {
	code     int
	out, err string
}

// call runs the program in the file exe, called by the name argv[0].
func call(t *testing.T, exe string, argv ...string) result {
	t.Helper()
	var out, errs bytes.Buffer
	cmd := exec.Cmd{Path: exe, Args: argv, Env: append(os.Environ(), playEnv+"=1", "ROLEKEY_ROOT=/nonexistent"), Stdout: &out, Stderr: &errs}
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return result{cmd.ProcessState.ExitCode(), out.String(), errs.String()}
}

func own(t *testing.T) string {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return exe
}

// completionLine is only in the help of a program that was called by its own name: the scripts
// are for that name.
var completionLine = regexp.MustCompile(`(?m)^  completion .*\n`)

// TestBothNames: a program does the same under its own name and behind rolekey.
func TestBothNames(t *testing.T) {
	exe := own(t)
	for _, p := range []struct{ word, link string }{
		{"cluster", "gnt-cluster"}, {"node", "gnt-node"}, {"job", "gnt-job"}, {"noded", "noded"}, {"masterd", "masterd"},
	} {
		for _, args := range [][]string{{"--version"}, {"--help"}, {"--nosuch"}, {"help"}, {"list"}, {"__complete", "l"}} {
			short := call(t, exe, append([]string{"/usr/sbin/" + p.link}, args...)...)
			long := call(t, exe, append([]string{"rolekey", p.word}, args...)...)
			want := result{short.code, finding.ExpandCommandNames(completionLine.ReplaceAllString(short.out, "")), finding.ExpandCommandNames(short.err)}
			if p.word == p.link {
				want.out = finding.ExpandCommandNames(short.out)
			}
			if long != want {
				t.Errorf("rolekey %s %v: %+v, want %+v", p.word, args, long, want)
			}
			if strings.Contains(short.out+short.err, "rolekey "+p.word) {
				t.Errorf("%s %v names rolekey: %+v", p.link, args, short)
			}
		}
	}
}

func TestWords(t *testing.T) {
	exe := own(t)
	for _, c := range []struct {
		args     string
		code     int
		out, err string // parts
	}{
		{"", 1, "", "Everyday tasks:"},
		{"--help", 0, "rolekey cluster verify", ""},
		{"--version", 0, "rolekey ", ""},
		{"nod", 1, "", `unknown command "nod"`},
		{"--nosuch", 1, "", "unknown flag: --nosuch"},
		{"help node add", 0, "rolekey node add --readd", ""},
		{"admin list", 5, "", "rolekey cluster init NAME"},
		{"grants status", 5, "", "rolekey cluster init NAME"},
		{"help admin add", 0, "--ssh-key KEY", ""},
		{"__complete grants ed", 0, "edit\t", ""},
		{"help exit-codes", 0, "no quorum", ""},
		{"noded help exit-codes", 0, "no quorum", ""},
		{"ganeti help exit-codes", 0, "no quorum", ""},
		{"help nosuch", 1, "", "unknown command"},
		{"nosuch --help", 1, "", "unknown command"},
		{"verify --json", 1, "", "did you mean rolekey cluster verify?"},
		{"join", 1, "", "did you mean rolekey noded join?"},
		{"noded jion", 1, "", "did you mean join?"},
		{"noded status --jsno", 1, "", "did you mean --json?"},
		{"masterd --check", 1, "", "did you mean --check-config?"},
		{"ganeti adopt --dryrun", 1, "", "did you mean --dry-run?"},
		{"status", 5, "rolekey cluster status --via HOST", ""},
		{"help status", 0, "rolekey cluster status --json", ""},
		{"__complete status --js", 0, "--json\t", ""},
		{"node list", 5, "", "rolekey cluster init NAME creates a cluster"},
		{"noded authorized-keys root ssh-ed25519 ?", 1, "", "noded: read key"},
		{"__complete no", 0, "node\tManage nodes", ""},
		{"__complete node mod", 0, "modify\t", ""},
		{"__complete noded jo", 0, "join\t", ""},
		{"ganeti", 1, "", "rolekey ganeti [COMMAND]"},
		{"ganeti --version", 0, "rolekey ganeti (Rolekey) ", ""},
		{"ganeti adop", 1, "", `unknown command "adop"; did you mean adopt?`},
		{"ganeti adopt --nosuch", 1, "", "See 'rolekey ganeti adopt --help'"},
		{"help ganeti adopt", 0, "rolekey ganeti adopt [OPTIONS] --recovery-recipient KEY", ""},
		{"help ganeti nosuch", 1, "", "unknown command"},
		{"__complete ganeti ad", 0, "adopt\t", ""},
		{"__complete ganeti adopt --peo", 0, "--people-only\t", ""},
		{"completion bash", 0, "bash completion V2 for rolekey", ""},
		{"node completion bash", 1, "", "unknown command"},
	} {
		r := call(t, exe, append([]string{"rolekey"}, strings.Fields(c.args)...)...)
		if r.code != c.code || !strings.Contains(r.out, c.out) || !strings.Contains(r.err, c.err) || c.out == "" && r.out != "" {
			t.Errorf("rolekey %s: %+v, want %d, %q, %q", c.args, r, c.code, c.out, c.err)
		}
	}
}

func TestLongNames(t *testing.T) {
	for text, want := range map[string]string{
		"gnt-node list": "rolekey node list",
		"run gnt-cluster verify, then gnt-job watch 7":     "run rolekey cluster verify, then rolekey job watch 7",
		"See 'gnt-node --help'":                            "See 'rolekey node --help'",
		"  gnt-node [command]\n  gnt-node\n":               "  rolekey node [command]\n  gnt-node\n",
		"see gnt-cluster(8), /usr/sbin/gnt-node list":      "see gnt-cluster(8), /usr/sbin/gnt-node list",
		"gnt-node.example.com is down; my-gnt-job x":       "gnt-node.example.com is down; my-gnt-job x",
		"gnt-instance list is Ganeti's, noded join is not": "gnt-instance list is Ganeti's, noded join is not",
	} {
		if got := finding.ExpandCommandNames(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// TestNextToGaneti: where the short names are Ganeti's, noded names commands that are not.
func TestNextToGaneti(t *testing.T) {
	dir := t.TempDir()
	exe := filepath.Join(dir, "rolekey")
	if text, err := os.ReadFile(own(t)); err != nil {
		t.Fatal(err)
	} else if err := os.WriteFile(exe, text, 0o755); err != nil {
		t.Fatal(err)
	}
	short := filepath.Join(dir, "gnt-cluster")
	for _, c := range []struct {
		make func() error
		want string
	}{
		{func() error { return nil }, "gnt-node add printed"},
		{func() error { return os.Symlink("rolekey", short) }, "gnt-node add printed"},
		{func() error { return os.WriteFile(short, []byte("#!/usr/bin/python3\n"), 0o755) }, "rolekey node add printed"},
	} {
		if err := os.RemoveAll(short); err != nil {
			t.Fatal(err)
		}
		if err := c.make(); err != nil {
			t.Fatal(err)
		}
		if r := call(t, exe, "noded", "--help"); !strings.Contains(r.out, "token that "+c.want) {
			t.Errorf("want %q: %+v", c.want, r)
		}
	}
}
