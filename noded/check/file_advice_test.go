package check

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// mendFile writes a file, runs a remedy without its calls of systemctl, and returns the file's text.
func mendFile(t *testing.T, path, text string, advise func() remedies) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("sh", "-c", "systemctl() { :; }; "+advise()[0].Command+` && cat "$0"`, path).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}

func TestRemedyNamesTheAccount(t *testing.T) {
	m := Machine{Paths: paths.Layout{Root: t.TempDir()}}
	for _, text := range []string{"", "\n[ssh]\n", "\n[ssh]\nuser = \"rot\"\n"} {
		if got := mendFile(t, m.Paths.NodedConfig(), text, func() remedies { return m.adviseOnAccount("root") }); got != "\n[ssh]\nuser = \"root\"\n" {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestRemedyDeletesALinkedBlock(t *testing.T) {
	const block = "# BEGIN ROLEKEY %s\nkey rolekey:person:jo\n# END ROLEKEY %[1]s\n"
	m, path := Machine{Cluster: cluster.NewUUID()}, filepath.Join(t.TempDir(), "shared")
	for _, others := range []string{"key root@pve\n", fmt.Sprintf(block, cluster.NewUUID())} {
		if got := mendFile(t, path, fmt.Sprintf(block, m.Cluster)+others, func() remedies { return m.adviseOnLinkedBlock(path) }); got != others {
			t.Errorf("%q, want %q", got, others)
		}
	}
}

func TestUnreadableKeyFile(t *testing.T) {
	f := sshkeys.File{Path: filepath.Join(resolvePath(t.TempDir()), "keys"), Account: sshkeys.Account{Name: "deploy", UID: 54321, GID: 54321, Home: "/home/deploy"}, Lax: true}
	for _, mode := range []os.FileMode{0o600, 0o644} {
		if err := errors.Join(os.WriteFile(f.Path, nil, mode), os.Chmod(f.Path, mode)); err != nil {
			t.Fatal(err)
		}
		isPrivate, err := mode == 0o600, ProbeKeyFile(f)
		if slices.Contains(sshd.ListUnreadable(f), f.Path) != isPrivate || isPrivate && !errors.Is(err, errUnreadable) {
			t.Errorf("mode %o: %q, %v", mode, sshd.ListUnreadable(f), err)
		}
	}
}
