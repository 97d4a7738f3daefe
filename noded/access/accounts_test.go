package access

import (
	"context"
	"errors"
	"fmt"
	"maps"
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
	"rolekey/internal/report/fault"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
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
	for _, a := range readPrivileges(at).listAccounts(sshkeys.Account{Name: "root", Home: "/root"}) {
		if a.isAdmin {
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
		"/home/carol": "# mine\n" + strings.Repeat(string(ssh.MarshalAuthorizedKey(key)), 1000), "/home/large": strings.Repeat("#", maxLine+1),
	})
	if err := errors.Join(syscall.Mkfifo(at.In("/home/fifo"), 0o644), os.Symlink("/dev/zero", at.In("/home/device")), os.Symlink("carol", at.In("/home/link"))); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		q := AccountsQuery{Paths: at, Lost: RevokedKeys{People: []cluster.SSHKey{sshkeys.KeyOf(key)}}, Again: true}
		q.ListFiles = func(_ context.Context, a sshkeys.Account, _ []string) ([]string, error) {
			if strings.HasPrefix(a.Name, "nfs") {
				<-t.Context().Done()
			}
			return []string{at.In(a.Home)}, nil
		}
		var s Accounts
		for range 4 {
			began := time.Now()
			result := s.Search(t.Context(), q)
			found, notes := result.Keys, FormatNotes(result.Unchecked)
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
		q := AccountsQuery{Paths: at, Lost: RevokedKeys{People: []cluster.SSHKey{sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())}}}
		q.IsPersonKey = func(cluster.SSHKey) bool { return false }
		q.ListFiles = func(_ context.Context, a sshkeys.Account, _ []string) ([]string, error) {
			return []string{at.In(a.Home)}, nil
		}
		var s Accounts
		if found := s.Search(t.Context(), q); len(found.Keys)+len(found.Unchecked) > 0 {
			t.Fatalf("in an empty file: %+v", found)
		}
		if err := os.WriteFile(at.In("/home/carol"), ssh.MarshalAuthorizedKey(public), 0o644); err != nil {
			t.Fatal(err)
		}
		key, earlier := sshkeys.KeyOf(public), q.Lost.People[0]
		for holder, lost := range map[string]RevokedKeys{"person": {People: []cluster.SSHKey{key, earlier}}, "node": {People: q.Lost.People, Nodes: []cluster.SSHKey{key}}} {
			s.Search(t.Context(), q)
			next := q
			next.Lost = lost
			if found := s.Search(t.Context(), next).Keys; len(found) != 1 || found[0].Key != key.Fingerprint() {
				t.Errorf("found %+v, want the key of the %s in carol's file", found, holder)
			}
		}
	})
}

// newQuery looks for a new key. The text KEY in the files stands for it, and a home is its own key file.
func newQuery(t *testing.T, files map[string]string) AccountsQuery {
	key := sshdtest.NewKey(t).PublicKey()
	all := map[string]string{"/etc/passwd": formatPasswd("carol", "dave"), "/etc/group": "staff:x:50:dave\n", "/home/carol": "KEY"}
	maps.Copy(all, files)
	for path, text := range all {
		all[path] = strings.ReplaceAll(text, "KEY", string(ssh.MarshalAuthorizedKey(key)))
	}
	at := writeFiles(t, all)
	return AccountsQuery{
		Paths: at, Lost: RevokedKeys{People: []cluster.SSHKey{sshkeys.KeyOf(key)}}, IsPersonKey: func(cluster.SSHKey) bool { return false },
		ListFiles: func(_ context.Context, a sshkeys.Account, _ []string) ([]string, error) {
			return []string{at.In("/home/" + a.Name), "/dev/null/.ssh/authorized_keys"}, nil
		},
	}
}

// stockRules has the forms in the sudoers of Debian, Ubuntu and RHEL.
const stockRules = `#
## Read drop-in files (the # here does not mean a comment)
Defaults   !visiblepw
Defaults    env_keep += "MAIL PS1"
Defaults    secure_path = /sbin:/bin
#Defaults:%sudo env_keep += "EDITOR"
# %users  localhost=/sbin/shutdown -h now
root	ALL=(ALL:ALL) ALL
%admin ALL=(ALL) ALL
%sudo	ALL=(ALL:ALL) ALL
%wheel	ALL=(ALL)	ALL
@includedir /etc/sudoers.d
#includedir /etc/sudoers.d
`

func TestRightsThatCannotBeRead(t *testing.T) {
	const sudoers, nss = "/etc/sudoers", "/etc/nsswitch.conf"
	for _, c := range []struct {
		path, text string
		privileged bool
		directory  string
	}{
		{sudoers, stockRules, false, ""},
		{sudoers, "Cmnd_Alias C = /bin/ls\nHost_Alias H = a\nUser_Alias U = dave, %staff, #1001\nU H=C\n", false, ""},
		{nss, "passwd: sss files systemd # ldap\ngroup: compat [SUCCESS=merge] systemd\nnetgroup: nis\nsudoers: files sss\n", false, ""},
		{"/home/carol", strings.Repeat(strings.Repeat("#", maxLine/2)+"\n", 3) + "KEY", false, ""},
		{sudoers, "%:ops ALL=ALL", true, ""},
		{sudoers, "+net ALL=ALL", true, ""},
		{sudoers, "Carol ALL=ALL", true, ""},
		{sudoers, "ALL ALL=ALL", true, ""},
		{sudoers, "User_Alias U = +ops\nU ALL=ALL", true, ""},
		{sudoers, "@include sudoers.%h", true, ""},
		{sudoers, "@includedir /etc/%h", true, ""},
		{"/etc/sudoers-rs", "carol ALL=ALL", true, ""},
		{"/etc/doas.conf", "permit dave", true, ""},
		{"/etc/group", "libvirt:x:9:carol", true, ""},
		{"/etc/group", "disk:x:6:carol", true, ""},
		{nss, "sudoers: files ldap", true, ""},
		{nss, "group: files ldap", true, ""},
		{nss, "passwd:files [ NOTFOUND=continue ] ldap", true, "ldap"},
		{"/etc/passwd", formatPasswd("carol") + "+::::::\n", true, "compat"},
	} {
		synctest.Test(t, func(t *testing.T) {
			found, directory := new(Accounts).Search(t.Context(), newQuery(t, map[string]string{c.path: c.text})), ""
			for _, g := range found.Unchecked {
				directory += g.Subject
			}
			if len(found.Keys) != 1 || (found.Keys[0].Privilege != "") != c.privileged || directory != c.directory {
				t.Errorf("%s with %.60q: %+v", c.path, c.text, found)
			}
		})
	}
}

func TestAccountsOfDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQuery(t, map[string]string{"/etc/nsswitch.conf": "passwd: files sss", "/etc/sssd/sssd.conf": "", "/home/carol": "", "/home/fay": "KEY"})
		q.Connections = []rpc.AccountKey{{Account: "gus", Key: q.Lost.People[0].Fingerprint(), PID: 7}}
		found := new(Accounts).Search(t.Context(), q)
		if len(found.Keys) != 2 || found.Keys[0].Privilege != notLocal || found.Keys[1].Privilege != notLocal {
			t.Errorf("keys %+v", found.Keys)
		}
		if len(found.Unchecked) != 1 || found.Unchecked[0].Lasting != fault.SiteDirectoryService {
			t.Errorf("not checked: %+v", found.Unchecked)
		}
	})
}

func TestUnreadHomeIsReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Accounts
		base := newQuery(t, map[string]string{"/etc/passwd": formatPasswd("carol")})
		for _, step := range []struct {
			name       string
			again      bool
			delay      time.Duration
			err        error
			keys, gaps int
		}{
			{"forbidden", true, 0, os.ErrPermission, 0, 1},
			{"late", false, 2 * accountTime, nil, 1, 0},
			{"forbidden again", true, 0, os.ErrPermission, 1, 1},
			{"hanging", false, time.Hour, nil, 1, 1},
		} {
			q := base
			q.Again, q.ListFiles = step.again, func(ctx context.Context, a sshkeys.Account, groups []string) ([]string, error) {
				if step.err != nil {
					return nil, step.err
				}
				select {
				case <-time.After(step.delay):
				case <-t.Context().Done():
				}
				return base.ListFiles(ctx, a, groups)
			}
			if found := s.Search(t.Context(), q); len(found.Keys) != step.keys || len(found.Unchecked) != step.gaps {
				t.Errorf("%s: %+v", step.name, found)
			}
		}
	})
}

func TestAuthorityInOtherAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQuery(t, map[string]string{"/etc/group": "sudo:x:27:carol", "/home/carol": "cert-authority KEY", "/home/dave": "cert-authority KEY"})
		q.Lost = RevokedKeys{}
		var s Accounts
		var root rpc.RootKeysReply
		gaps := s.Search(t.Context(), q).Unchecked
		if s.AddSources(&root); !root.OtherKeys || len(root.Sources) != 1 || len(gaps) != 1 || gaps[0].Subject != "dave" {
			t.Errorf("sources %q, not checked %+v", root.Sources, gaps)
		}
	})
}

// TestG4UnidentifiedConnections: carol can become root, dave cannot, and the others are not local.
func TestG4UnidentifiedConnections(t *testing.T) {
	for _, c := range []struct{ connected, want []string }{
		{[]string{"carol", "dave", "carol"}, []string{"carol"}},
		{[]string{""}, []string{""}},
		{[]string{"a", "b", "c", "d", "e", "f", "g"}, []string{"a", "b", "c", "d", "e", ""}},
	} {
		q := newQuery(t, map[string]string{"/etc/group": "sudo:x:27:carol", "/home/carol": ""})
		for _, account := range c.connected {
			q.Connections = append(q.Connections, rpc.AccountKey{Account: account})
		}

		found := new(Accounts).Search(t.Context(), q)
		var got []string
		for _, g := range found.Unchecked {
			if g.Kind == fault.UncheckedConnection {
				got = append(got, g.Subject)
			}
		}
		if !slices.Equal(got, c.want) || len(found.Keys) > 0 {
			t.Errorf("%q: got checks %q and keys %+v, want %q and no keys", c.connected, got, found.Keys, c.want)
		}
	}
}
