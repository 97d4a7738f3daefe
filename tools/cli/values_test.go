package cli

import (
	"strings"
	"testing"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

func TestSecretSet(t *testing.T) {
	m := granting(t)
	for in, want := range map[string]string{"abc\n": "abc", "abc\r\n": "abc", " a\n\n": " a\n", "\x00\x01": "\x00\x01"} {
		if r := m.given(in, Cluster, "secret", "set", "token"); r.code != 0 || m.value(state.ValueSecret, "token") != want || r.out != "" {
			t.Errorf("%q: %+v, stored %q", in, r, m.value(state.ValueSecret, "token"))
		}
	}
	if r := m.given("abc\n", Cluster, "secret", "set", "--exact", "token"); r.code != 0 || m.value(state.ValueSecret, "token") != "abc\n" {
		t.Errorf("%+v", r)
	}
	for in, says := range map[string]string{"": "empty", "\n": "empty", "\ufeffabc": "byte order mark", strings.Repeat("hunter7", 10000): "more than 65536 bytes"} {
		if r := m.given(in, Cluster, "secret", "set", "token"); r.code != ExitFailed || !strings.Contains(r.err, says) || strings.Contains(r.err, "hunter7") {
			t.Errorf("%.20q: %+v", in, r)
		}
	}
	for _, args := range [][]string{{"token", "hunter7"}, {"token", "\u2014hunter7"}} {
		if r := m.run(Cluster, append([]string{"secret", "set"}, args...)...); r.code != ExitFailed || strings.Contains(r.err, "hunter7") || !strings.Contains(r.err, "no argument") {
			t.Errorf("%q: %+v", args, r)
		}
	}
	if m.value(state.ValueSecret, "token") != "abc\n" {
		t.Error("a refused secret was stored")
	}
	if out := m.want(Cluster, "secret", "list", "--no-headers", "-o", "name,size,used_by"); out != "token 4 -\n" {
		t.Errorf("list: %q", out)
	}
	m.want(Cluster, "grants", "apply", file(t, twoGrants))
	m.fail(ExitFailed, "in use by these grants: token", Cluster, "secret", "remove", "token")
	m.fail(ExitFailed, "there is no secret", Cluster, "secret", "remove", "nosuch")
}

func TestFileSet(t *testing.T) {
	m := granting(t)
	m.want(Cluster, "file", "set", "hosts", file(t, "\ufeff{name}\r\nb\r\n"))
	if got := m.want(Cluster, "file", "show", "hosts"); got != "{name}\nb\n" {
		t.Errorf("%q", got)
	}
	if r := m.given("x\r\n", Cluster, "file", "set", "--exact", "hosts"); r.code != 0 || m.value(state.ValueFile, "hosts") != "x\r\n" {
		t.Errorf("%+v", r)
	}
	var list []wire.GrantValue
	m.wantJSON(&list, Cluster, "file", "list", "--json")
	if len(list) != 1 || list[0].Name != "hosts" || list[0].Size != 3 {
		t.Errorf("%+v", list)
	}
	m.want(Cluster, "file", "remove", "hosts")
	m.fail(ExitFailed, "there is no file", Cluster, "file", "show", "hosts")
}

// TestStrangeValueNames: a name that cannot be is refused as such, before anything is read.
func TestStrangeValueNames(t *testing.T) {
	m := master(t, 1)
	for _, args := range [][]string{{"secret", "set", "../x"}, {"secret", "remove", "a/b"}, {"file", "set", ".."}, {"file", "show", "A"}} {
		m.fail(ExitFailed, "name \""+args[2]+"\"", Cluster, args...)
	}
}

// TestSecretsKeepTheirBytes: only one line of text loses its line break.
func TestSecretsKeepTheirBytes(t *testing.T) {
	m := granting(t)
	const key = "-----BEGIN KEY-----\nAAAA\n-----END KEY-----\n"
	for in, want := range map[string]string{
		key: key, "a\r\nb\r\n": "a\r\nb\r\n", "\x01\x9c\n": "\x01\x9c\n", "\x01\x9c\r": "\x01\x9c\r", "a\x9c\n": "a\x9c\n",
		"pässword\twith a tab\n": "pässword\twith a tab",
	} {
		r := m.given(in, Cluster, "secret", "set", "token")
		if got := m.value(state.ValueSecret, "token"); r.code != ExitOK || got != want {
			t.Errorf("%q: %+v, stored %q", in, r, got)
		}
		if warned := strings.Contains(r.err, "line break"); warned != (in == "a\x9c\n") {
			t.Errorf("%q: %q", in, r.err)
		}
	}
}

// TestValuesAreStoredWhole: the limit holds for the stored value, however the input was saved.
func TestValuesAreStoredWhole(t *testing.T) {
	m := granting(t)
	full := strings.Repeat("1234567\n", grants.MaxValue/8)
	windows := strings.ReplaceAll(full, "\n", "\r\n")
	wide := "\xff\xfe" + strings.Join(strings.Split(windows, ""), "\x00") + "\x00"
	for form, text := range map[string]string{"Unix": full, "Windows": windows, "UTF-16": wide} {
		m.want(Cluster, "file", "set", "hosts", file(t, "other"))
		m.want(Cluster, "file", "set", "hosts", file(t, text))
		m.fail(ExitFailed, "more than 65536 bytes", Cluster, "file", "set", "hosts", file(t, text+"x\x00"[:len(text)/len(wide)+1]))
		m.fail(ExitFailed, "more than 65536 bytes", Cluster, "file", "set", "hosts", file(t, strings.Repeat(text, 5)))
		if got := m.value(state.ValueFile, "hosts"); got != full {
			t.Errorf("%s: %d of %d bytes", form, len(got), len(full))
		}
	}
	m.fail(ExitFailed, "incomplete or damaged", Cluster, "file", "set", "hosts", file(t, "\xff\xfea\x00b"))
	if r := m.given(strings.Repeat("x", grants.MaxValue)+"\r\nmore", Cluster, "secret", "set", "token"); r.code != ExitFailed {
		t.Errorf("a secret that is too long: %+v", r)
	}
}

// TestVariablesInFiles: no node expands ${name}, so neither the file nor its grant warns of it.
func TestVariablesInFiles(t *testing.T) {
	m := granting(t)
	const grant = "[grant.tool]\nto = [\"all\"]\nfile = \"script\"\n"
	m.want(Cluster, "grants", "apply", file(t, grant))
	for _, args := range [][]string{{"file", "set", "script", file(t, "echo ${name}")}, {"grants", "apply", file(t, grant+"# once more")}} {
		if r := m.script(Cluster, args...); r.code != ExitOK || r.err != "" {
			t.Errorf("%s: %+v", args[0], r)
		}
	}
	verbatim := file(t, grant+"templates = false")
	if r := m.script(Cluster, "grants", "apply", verbatim); r.code != ExitOK || r.err != "" || !strings.Contains(r.out, "~tool") {
		t.Errorf("%+v", r)
	}
}
