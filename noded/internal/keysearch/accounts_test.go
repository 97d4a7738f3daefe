package keysearch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
)

func writeFiles(t *testing.T, files map[string]string) paths.Layout {
	t.Helper()
	at := paths.Layout{Root: t.TempDir()}
	for path, text := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(at.In(path)), 0o755), os.WriteFile(at.In(path), []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	return at
}

func formatPasswd(names ...string) string {
	var b strings.Builder
	for i, name := range names {
		fmt.Fprintf(&b, "%s:x:%d:%[2]d::/home/%[1]s:/bin/sh\n", name, 1000+i)
	}
	return b.String()
}

func TestPrivileges(t *testing.T) {
	privileged := []string{"byid", "primary", "member", "listed", "aliased", "ops1", "included"}
	at := writeFiles(t, map[string]string{
		"/etc/passwd": "toor:x:0:0::/root:/bin/sh\nzero:x:0:0::/zero:/bin/sh\n" + formatPasswd(append(privileged, "comment", "target", "unused", "backup", "defaults")...),
		"/etc/group":  "wheel:x:1001:\nsudo:x:27:x,member\nops:x:50:ops1\n",
		"/etc/sudoers": "# comment ALL=ALL\nDefaults:defaults !lecture\n#1000 ALL=ALL\nx , \\\n listed ALL = (target) ALL # comment\n" +
			"User_Alias A = B, A : B = aliased : C = unused\nA,%ops ALL=ALL\n@includedir sudoers.d\n",
		"/etc/sudoers.d/a": "included ALL=ALL\n#include /etc/sudoers", "/etc/sudoers.d/a.bak": "backup ALL=ALL",
	})
	var got []string
	for _, a := range readPrivileges(at).listAccounts(at, sshkeys.Account{Name: "root", Home: "/root"}) {
		if a.privilege != "" {
			got = append(got, a.Name)
		}
	}
	if want := append([]string{"zero"}, privileged...); !slices.Equal(got, want) {
		t.Errorf("privileged are %q, want %q", got, want)
	}
}

// TestHomesHoldUpNothing: the privileged account is the last of 10,000, whose homes are on a dead server.
func TestHomesHoldUpNothing(t *testing.T) {
	key := sshdtest.NewKey(t).PublicKey()
	names := []string{"fifo", "device", "link", "large"}
	for i := range 10000 {
		names = append(names, fmt.Sprint("nfs", i))
	}
	at := writeFiles(t, map[string]string{
		"/etc/passwd": formatPasswd(append(names, "carol")...), "/etc/group": "sudo:x:27:carol\n",
		"/home/carol": "# mine\n" + strings.Repeat(string(ssh.MarshalAuthorizedKey(key)), 1000), "/home/large": strings.Repeat("#", maxFile+1),
	})
	if err := errors.Join(syscall.Mkfifo(at.In("/home/fifo"), 0o644), os.Symlink("/dev/zero", at.In("/home/device")), os.Symlink("carol", at.In("/home/link"))); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		q := Query{Paths: at, Lost: Lost{People: []cluster.SSHKey{sshkeys.KeyOf(key)}}, Again: true}
		q.ListFiles = func(_ context.Context, a sshkeys.Account, _ []string) ([]string, error) {
			if strings.HasPrefix(a.Name, "nfs") {
				<-t.Context().Done()
			}
			return []string{at.In(a.Home)}, nil
		}
		var s Accounts
		for range 4 {
			began := time.Now()
			found, notes := s.Search(t.Context(), q)
			if len(found) == 0 || len(found) > 2 || found[0].Account != "carol" || found[0].Line != 2 || found[0].Privilege == "" {
				t.Errorf("found %+v", found)
			}
			if took := time.Since(began); took > accountsTime || len(notes) != 1 || !strings.Contains(notes[0], "large") || strings.Contains(notes[0], "carol") {
				t.Errorf("after %v: %q", took, notes)
			}
		}
	})
}

// The result of an earlier search says nothing about a key that was lost after it.
func TestNewlyLostKeyIsSearchedAtOnce(t *testing.T) {
	public := sshdtest.NewKey(t).PublicKey()
	at := writeFiles(t, map[string]string{"/etc/passwd": formatPasswd("carol"), "/home/carol": ""})
	synctest.Test(t, func(t *testing.T) {
		q := Query{Paths: at, Lost: Lost{People: []cluster.SSHKey{sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())}}}
		q.IsPersonKey = func(cluster.SSHKey) bool { return false }
		q.ListFiles = func(_ context.Context, a sshkeys.Account, _ []string) ([]string, error) {
			return []string{at.In(a.Home)}, nil
		}
		var s Accounts
		if found, notes := s.Search(t.Context(), q); len(found)+len(notes) > 0 {
			t.Fatalf("in an empty file: %+v, %q", found, notes)
		}
		if err := os.WriteFile(at.In("/home/carol"), ssh.MarshalAuthorizedKey(public), 0o644); err != nil {
			t.Fatal(err)
		}
		key, earlier := sshkeys.KeyOf(public), q.Lost.People[0]
		for holder, lost := range map[string]Lost{"person": {People: []cluster.SSHKey{key, earlier}}, "node": {People: q.Lost.People, Nodes: []cluster.SSHKey{key}}} {
			s.Search(t.Context(), q)
			next := q
			next.Lost = lost
			if found, _ := s.Search(t.Context(), next); len(found) != 1 || found[0].Key != key.Fingerprint() {
				t.Errorf("found %+v, want the key of the %s in carol's file", found, holder)
			}
		}
	})
}
