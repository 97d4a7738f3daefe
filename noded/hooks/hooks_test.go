package hooks

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/hookstest"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

func direct(f func() error) error { return f() }

func testHooks(t *testing.T) (h *Runner, dir string) {
	t.Helper()
	at := paths.Layout{Root: t.TempDir()}
	h = New(at, nil)
	t.Cleanup(h.Wait)
	return h, hookstest.Dir(t, at)
}

func runAll(t *testing.T, h *Runner) []rpc.HookResult {
	t.Helper()
	reply, err := h.run(t.Context(), hookstest.PreModify, direct)
	if err != nil {
		t.Fatal(err)
	}
	return reply.Results
}

func TestHooksRunInOrder(t *testing.T) {
	t.Setenv("ROLEKEY_SECRET", "not for scripts")
	h, dir := testHooks(t)
	hookstest.Script(t, filepath.Join(dir, "20-env"), `/usr/bin/env | /usr/bin/sort; pwd; read x || echo no input`)
	hookstest.Script(t, filepath.Join(dir, "30-fails"), `echo said; echo more >&2; exit 3`)
	hookstest.Script(t, filepath.Join(dir, "10-quiet"), ``)
	hookstest.Script(t, filepath.Join(dir, "40-copy.bak"), `echo never`)
	if err := os.WriteFile(filepath.Join(dir, "README"), []byte("a text"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := runAll(t, h)
	if len(got) != 3 || got[0] != (rpc.HookResult{Script: "10-quiet", Status: rpc.HookSucceeded}) ||
		got[2] != (rpc.HookResult{Script: "30-fails", Status: rpc.HookFailed, Reason: "exit code 3", Output: "said\nmore"}) {
		t.Fatalf("%+v", got)
	}
	var env []string
	for line := range strings.SplitSeq(got[1].Output, "\n") {
		// The shell sets these by itself.
		if !strings.HasPrefix(line, "PWD=") && !strings.HasPrefix(line, "_=") && !strings.HasPrefix(line, "SHLVL=") && !strings.HasPrefix(line, "OLDPWD=") {
			env = append(env, line)
		}
	}
	if want := append(hookstest.PreModify.Environ(), "/", "no input"); !slices.Equal(env, want) {
		t.Errorf("environment %q, want %q", env, want)
	}
}

// TestScriptsThatCannotStart: the reason is in the script, and is named.
func TestScriptsThatCannotStart(t *testing.T) {
	for text, want := range map[string]string{
		"#!/bin/sh\r\necho hi\r\n":     "Windows",
		"\ufeff#!/bin/sh\necho hi\n":   "Windows",
		"#!/bin/no-such -x\necho hi\n": `no program "/bin/no-such -x"`,
		"echo hi\n":                    "does not begin with",
	} {
		h, dir := testHooks(t)
		if err := os.WriteFile(filepath.Join(dir, "a"), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
		if got := runAll(t, h)[0]; got.Status != rpc.HookFailed || !strings.Contains(got.Reason, want) {
			t.Errorf("%q: %+v", text, got)
		}
	}
}

func TestHooksThatOthersCouldWriteAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(h *Runner, dir string) error
		want  string
	}{
		"file for all":    {func(_ *Runner, dir string) error { return os.Chmod(filepath.Join(dir, "a"), 0o757) }, "is writable by others than its owner"},
		"file for group":  {func(_ *Runner, dir string) error { return os.Chmod(filepath.Join(dir, "a"), 0o775) }, "is writable by others than its owner"},
		"folder":          {func(_ *Runner, dir string) error { return os.Chmod(dir, 0o777) }, "is writable by others than its owner"},
		"directory above": {func(h *Runner, _ string) error { return os.Chmod(h.above[0], 0o777) }, "is writable by others than its owner"},
		"owner":           {func(h *Runner, _ string) error { h.owners = nil; return nil }, "is not owned by root"},
		"symbolic link": {func(_ *Runner, dir string) error {
			return errors.Join(os.Rename(filepath.Join(dir, "a"), filepath.Join(filepath.Dir(dir), "a")), os.Symlink("../a", filepath.Join(dir, "a")))
		}, "is not a regular file"},
	} {
		t.Run(name, func(t *testing.T) {
			h, dir := testHooks(t)
			proof := filepath.Join(t.TempDir(), "ran")
			hookstest.Script(t, filepath.Join(dir, "a"), "echo >"+proof)
			if err := c.spoil(h, dir); err != nil {
				t.Fatal(err)
			}
			got := runAll(t, h)
			if len(got) != 1 || got[0].Status != rpc.HookRefused || !strings.HasSuffix(got[0].Reason, c.want) {
				t.Errorf("%+v", got)
			}
			if _, err := os.Stat(proof); err == nil {
				t.Error("it was run all the same")
			}
		})
	}
}

func TestHooksAreBounded(t *testing.T) {
	suite.Require(t, suite.Slow)
	h, dir := testHooks(t)
	h.phase = time.Hour
	alive := hookstest.NewLife(t)
	hookstest.Script(t, filepath.Join(dir, "a-hangs"), `exec 3>`+alive.Path+`; echo began >&3; /bin/sleep 1000 & wait`)
	hookstest.Script(t, filepath.Join(dir, "b-talks"), `i=0; while [ $i -lt 200 ]; do echo 'aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa'; i=$((i+1)); done`)
	hookstest.Script(t, filepath.Join(dir, "c-tricks"), `printf '\033[2J\377'`)
	h.script = 3 * time.Second
	got := runAll(t, h)
	if got[0].Status != rpc.HookFailed || got[0].Reason != "killed after 3s" {
		t.Errorf("%+v", got[0])
	}
	if n := len(got[1].Output); n > maxScriptOutput+10 || n < maxScriptOutput/2 {
		t.Errorf("%d bytes of output", n)
	}
	if got[2].Output != "?[2J?" {
		t.Errorf("%q", got[2].Output)
	}
	alive.Begun()
	alive.Ended() // of the script and of what it started
	h.phase = 0
	for _, r := range runAll(t, h) {
		if r.Status != rpc.HookFailed || !strings.HasPrefix(r.Reason, "not run") {
			t.Errorf("without time: %+v", r)
		}
	}
}

// TestHooksStartByTheMap: each start is an effect of the call, and without it
// nothing runs; a folder without scripts needs none.
func TestHooksStartByTheMap(t *testing.T) {
	h, dir := testHooks(t)
	never := errors.New("no longer the master")
	refuse := func(func() error) error { return never }
	if reply, err := h.run(t.Context(), hookstest.PreModify, refuse); err != nil || len(reply.Results) > 0 || !reply.NoPost {
		t.Errorf("empty directory: %v, %v", reply, err)
	}
	post := filepath.Join(filepath.Dir(dir), "node-modify-post.d")
	if err := os.Mkdir(post, 0o755); err != nil {
		t.Fatal(err)
	}
	hookstest.Script(t, filepath.Join(post, "a"), "")
	if reply, err := h.run(t.Context(), hookstest.PreModify, refuse); err != nil || reply.NoPost {
		t.Errorf("scripts for the post phase alone: %v, %v", reply, err)
	}
	proof := filepath.Join(t.TempDir(), "ran")
	hookstest.Script(t, filepath.Join(dir, "a"), "echo >"+proof)
	if _, err := h.run(t.Context(), hookstest.PreModify, refuse); !errors.Is(err, never) {
		t.Errorf("%v", err)
	}
	if _, err := os.Stat(proof); err == nil {
		t.Error("it ran")
	}
	for range maxCalls {
		h.slots <- struct{}{}
	}
	_, err := h.run(t.Context(), hookstest.PreModify, direct)
	if cluster.CodeOf(err) != cluster.CodeBusy {
		t.Errorf("too many: %v", err)
	}
}
