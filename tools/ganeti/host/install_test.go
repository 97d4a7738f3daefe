package host

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"

	"rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

func (m testMachine) expectDefects(want ...string) {
	m.t.Helper()
	f, err := m.Inspect(m.t.Context())
	must(m.t, err)
	if len(f.Defects) != len(want) {
		m.t.Fatalf("defects %q, want %q", f.Defects, want)
	}
	for i := range want {
		expectError(m.t, errors.New(f.Defects[i]), want[i])
	}
}

func TestInstallAndUninstall(t *testing.T) {
	m := newMachine(t)
	m.saveRoster(candmaptest.RosterNode(1))
	must(t, errors.Join(m.Install(t.Context(), cluster.GanetiPeopleOnly), m.RefreshPins(t.Context())))
	if m.exists("/etc/ganeti/hooks") || m.exists(pinsFile) || m.ReadInstalled() != cluster.GanetiPeopleOnly {
		t.Error("people-only has hooks or pins, or is not recorded")
	}
	m.expectDefects()
	must(t, m.Install(t.Context(), cluster.GanetiFull))
	m.expectDefects("missing or differ")
	must(t, m.RefreshPins(t.Context()))
	m.expectDefects()
	must(t, errors.Join(os.Chmod(m.layout.In(hookFiles[0]), 0o644), os.Remove(m.layout.In(pathUnit))))
	m.write("/etc/ssh/ssh_config", "")
	m.expectDefects(pathUnit, hookFiles[0], "does not use the pinned host key")
	must(t, errors.Join(m.Uninstall(t.Context()), m.Uninstall(t.Context()), m.RefreshPins(t.Context())))
	for _, path := range append([]string{pinsFile, timerUnit, "/var/lib/rolekey/ganeti/mode"}, hookFiles...) {
		if m.exists(path) {
			t.Errorf("%s stays", path)
		}
	}
	expectError(t, m.Install(t.Context(), "all"), "unknown mode")
}

// TestHookKeepsItsBytes: installed hooks are compared with this text, also after an upgrade.
func TestHookKeepsItsBytes(t *testing.T) {
	const script = `#!/bin/sh
# Written by "rolekey ganeti adopt", and removed by "rolekey ganeti release".
[ -x PROGRAM ] || exit 0
exec PROGRAM ganeti sync --hook
`
	for program, word := range map[string]string{"/usr/bin/rolekey": `'/usr/bin/rolekey'`, "/it's": `'/it'\''s'`} {
		l := Local{program: program}
		if got, want := string(l.renderHook()), strings.ReplaceAll(script, "PROGRAM", word); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestHookOutlivesProgram(t *testing.T) {
	m := newMachine(t)
	m.program = m.layout.In("/it's $here/rolekey")
	m.writeScript("/it's $here/rolekey", "#!/bin/sh\necho \"$*\"\nexit 3\n")
	must(t, m.Install(t.Context(), cluster.GanetiFull))
	if out, err := exec.Command("sh", m.layout.In(hookFiles[0])).CombinedOutput(); err == nil || string(out) != "ganeti sync --hook\n" {
		t.Errorf("with the program: %q, %v", out, err)
	}
	must(t, os.Remove(m.program))
	if out, err := exec.Command("sh", m.layout.In(hookFiles[0])).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("without the program: %q, %v", out, err)
	}
}

func TestPinsMatchOnlyNodes(t *testing.T) {
	m := newMachine(t)
	member := candmaptest.RosterNode(2)
	member.Name, member.Addresses = "node2.example.com", []netip.Addr{netip.MustParseAddr("2001:db8::2")}
	m.saveRoster(member)
	must(t, errors.Join(m.PinHostKeys(t.Context()), m.OfferOwnKey(t.Context(), true)))
	m.write("/empty", "")
	for host, pinned := range map[string]bool{
		"node2.example.com": true, "node2": true, "2001:db8::2": true, "192.0.2.2": true, "198.51.100.2": true,
		"node2.example.org": false, "192.0.2.22": false, "cluster.example.org": false,
	} {
		got, err := evaluateConfig(t.Context(), append(m.selectConfig(), host)...)
		plain, plainErr := evaluateConfig(t.Context(), "-F", m.layout.In("/empty"), host)
		must(t, errors.Join(err, plainErr))
		if got.hasValue("hostkeyalgorithms", pinnedType) != pinned || !pinned && showJSON(got) != showJSON(plain) {
			t.Errorf("%s: %v", host, got)
		}
	}
}

func TestBadPinsNeverTakeEffect(t *testing.T) {
	m := newMachine(t)
	expectError(t, m.PinHostKeys(t.Context()), "read the roster")
	m.saveRoster(candmaptest.RosterNode(1))
	m.writeScript("/old/ssh", "#!/bin/sh\necho 'OpenSSH_8.4p1 Debian' >&2\n")
	m.writeScript("/strict/ssh", "#!/bin/sh\n[ $1 = -V ] || { echo 'Bad configuration option' >&2; exit 255; }\necho OpenSSH_10.0p2 >&2\n")
	for dir, want := range map[string]string{"/old": "8.5 or later", "/strict": "Bad configuration option"} {
		t.Setenv("PATH", m.layout.In(dir))
		expectError(t, m.PinHostKeys(t.Context()), want)
	}
	if left, _ := os.ReadDir(m.layout.In("/etc/ssh/ssh_config.d")); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

func TestPrepareJoin(t *testing.T) {
	for before, works := range map[string]bool{
		"":                      true,
		"[ports]\nnoded = 1821": true,
		"[ssh] # mine\nuser = \"root\"\n[ports]\nnoded = 1\n": true,
		"ssh = { user = \"root\" }\n":                         false,
		"[ssh]\nhost_keys = [\"/other\"]\n":                   false,
	} {
		m := newMachine(t)
		m.write(ownHostKey, keyA+" root@node1\n")
		m.write("/etc/rolekey/noded.toml", before)
		err := errors.Join(m.PrepareJoin(t.Context()), m.PrepareJoin(t.Context()))
		if !works {
			expectError(t, err, "write into its table [ssh]")
			m.expectFile("/etc/rolekey/noded.toml", before)
			continue
		}
		after := m.read("/etc/rolekey/noded.toml")
		if keys, _ := readHostKeysSetting(m.layout.NodedConfig()); err != nil || len(keys) != 1 || len(after) <= len(before) {
			t.Errorf("%q became %q: %v", before, after, err)
		}
		m.expectFile("/systemctl.log", strings.Repeat("restart rolekey-noded.service\n", 2))
	}
}

func TestCheckVersion(t *testing.T) {
	for version, known := range map[string]bool{"3.0.2": true, "3.1.0~rc2": true, "3.1.11": true, "": false, "2.16.1": false, "3.2.0": false, "3.10.0": false, "13.0.2": false} {
		if err := CheckVersion(version); (err == nil) != known {
			t.Errorf("%q: %v", version, err)
		}
	}
}

func TestFindSelf(t *testing.T) {
	own := netip.MustParseAddr("192.0.2.3")
	nodes := map[cluster.Name][]netip.Addr{"a.x": {own.Prev()}, "a.y": {own}, "b.x": {own.Next()}}
	for _, c := range []struct {
		hostname   string
		hasAddress bool
		want       cluster.Name
	}{{"a.x", true, "a.x"}, {"a", true, "a.y"}, {"b", false, "b.x"}, {"a", false, ""}, {"c", false, ""}} {
		got, err := findSelf(c.hostname, nodes, func(a netip.Addr) bool { return c.hasAddress && a == own })
		if got != c.want || errors.Is(err, ErrNoGaneti) != (c.want == "") {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}

func TestLockExcludes(t *testing.T) {
	m := newMachine(t)
	unlock, err := m.Lock(t.Context())
	must(t, errors.Join(err, m.OfferOwnKey(t.Context(), false)))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = NewLocal(m.layout).Lock(ended)
	expectError(t, err, "holds")
	unlock()
	unlock, err = m.Lock(t.Context())
	must(t, err)
	unlock()
}

func TestUpgradeAddsHookWithoutDefect(t *testing.T) {
	m := newMachine(t)
	m.saveRoster(candmaptest.RosterNode(1))
	must(t, errors.Join(m.Install(t.Context(), cluster.GanetiFull), m.RefreshPins(t.Context()), os.Remove(m.layout.In(addHook))))
	m.expectDefects()
	must(t, m.CompleteHooks(t.Context()))
	m.expectFile(addHook, m.read(hookFiles[0]))
	must(t, errors.Join(m.Uninstall(t.Context()), m.CompleteHooks(t.Context())))
	if m.exists(addHook) {
		t.Error("the hook outlasts a release")
	}
}

func TestUninstallDeletesJobNotes(t *testing.T) {
	const note, other = "/run/rolekey/ganeti-job-7-node3", "/run/rolekey/other"
	m := newMachine(t)
	m.write(note, "{}")
	m.write(other, "")
	must(t, m.Uninstall(t.Context()))
	if m.exists(note) || !m.exists(other) {
		t.Errorf("the note exists: %t, the other file: %t; want only the other file", m.exists(note), m.exists(other))
	}
}
