package cli

import (
	"strings"
	"testing"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
)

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

// TestVariablesInFiles: whichever comes last, the file or its grant, warns of ${name}.
func TestVariablesInFiles(t *testing.T) {
	m := granting(t)
	const grant = "[grant.tool]\nto = [\"all\"]\nfile = \"script\"\n"
	m.want(Cluster, "grants", "apply", file(t, grant))
	for _, args := range [][]string{{"file", "set", "script", file(t, "echo ${name}")}, {"grants", "apply", file(t, grant+"# once more")}} {
		if r := m.script(Cluster, args...); r.code != ExitOK || !strings.Contains(r.err, "add templates = false") {
			t.Errorf("%s: %+v", args[0], r)
		}
	}
	verbatim := file(t, grant+"templates = false")
	m.fail(ExitFailed, "needs feature level 7", Cluster, "grants", "apply", "--dry-run", verbatim)
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelVerbatim})
	if r := m.script(Cluster, "grants", "apply", verbatim); r.code != ExitOK || r.err != "" || !strings.Contains(r.out, "~tool") {
		t.Errorf("%+v", r)
	}
}
