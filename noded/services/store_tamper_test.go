package services

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"rolekey/tests/harness/suite"
)

// others are things that somebody else may do to a grant, by hand or with an old backup. $V is
// a folder outside with the same files; a command runs in the grant's folder.
var others = map[string]string{
	"readable by all":           "chmod 644 key.pem",
	"directory open":            "chmod 755 .",
	"generation closed":         "chmod 700 .current/",
	"edited":                    "echo x >>key.pem",
	"truncated":                 ": >.current/cert.pem",
	"link missing":              "rm key.pem",
	"file missing":              "rm .current/key.pem",
	"link to elsewhere":         "ln -sfn $V/key.pem key.pem",
	"file instead of a link":    "rm key.pem; echo x >key.pem",
	"directory instead of link": "rm key.pem; mkdir -p key.pem/x; ln -s $V key.pem/x/v",
	"symlink in generation":     "ln -sfn $V/key.pem .current/key.pem",
	"hard link from outside":    "ln -f $V/key.pem .current/key.pem",
	"hard link to outside":      "ln .current/key.pem $V/stolen",
	"pipe":                      "rm .current/key.pem; mkfifo .current/key.pem",
	"foreign file":              "echo x >key.pem.bak",
	"foreign hidden file":       "echo x >.key.pem.swp",
	"foreign directory":         "mkdir old; ln -s $V old/v",
	"file in generation":        "echo x >.current/extra",
	"file in old generation":    "echo x >.a/extra; echo x >.b/extra",
	"generations elsewhere":     "rm -r .a .b; ln -s $V .a; ln -s $V .b",
	"current elsewhere":         "ln -sfn $V .current",
	"current to another":        "mkdir ../other; ln -sfn ../other .current",
	"current is a directory":    "rm .current; mkdir .current; cp $V/* .current",
	"no current":                "rm .current",
	"half written":              "echo x >.b/.key.pem.rolekey-tmp; ln -s $V .key.pem.rolekey-tmp",
	"copied back":               "cd ..; cp -a web web2; rm -r web; cp -a --no-preserve=links web2 web; rm -r web2; chmod 750 web",
	"directory elsewhere":       "cd ..; rm -r web; ln -s $V web",
	"directory is a file":       "cd ..; rm -r web; echo x >web",
	"all gone":                  "cd ..; rm -r ../grants",
	"all gone and made again":   "cd ..; rm -r ../grants; mkdir -m 700 ../grants",
}

// TestOthersChanges: Problems tells what others did, and Put repairs it. Neither changes
// anything outside of the folder.
func TestOthersChanges(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, command := range others {
		t.Run(name, func(t *testing.T) {
			s, outside := open(t, StoreConfig{}), filepath.Join(memory(t), "outside")
			words := []string{"cert.pem=1", "key.pem=1"}
			put(t, s, "web", true, words...)
			put(t, s, "web", true, append(words, "crl.pem=1")...)
			shell(t, s.cfg.Dir, outside, "mkdir $V && echo own >$V/key.pem && echo own >$V/cert.pem && chmod 604 $V/*")
			before := shell(t, s.cfg.Dir, outside, "cat $V/key.pem $V/cert.pem; stat -c '%a %u %g %Y' $V/* $V")
			shell(t, filepath.Join(s.cfg.Dir, "web"), outside, command)
			if name == "hard link to outside" || name == "hard link from outside" {
				before = shell(t, s.cfg.Dir, outside, "cat $V/key.pem $V/cert.pem; stat -c '%a %u %g %Y' $V/* $V")
			}
			if _, err := s.Files("web"); err != nil {
				t.Errorf("the files cannot be read, so nobody writes them again: %v", err)
			}
			if list := s.Problems("web", ""); len(list) == 0 {
				t.Error("no problem is found")
			} else {
				t.Logf("%q", list)
			}
			put(t, s, "web", true, append(words, "crl.pem=1")...)
			put(t, s, "web", false, append(words, "crl.pem=1")...)
			if after := shell(t, s.cfg.Dir, outside, "cat $V/key.pem $V/cert.pem; stat -c '%a %u %g %Y' $V/* $V"); after != before {
				t.Errorf("outside was\n%s, is\n%s", before, after)
			}
		})
	}
}

// TestRemovedFileIsNamed: and what follows from that is not told.
func TestRemovedFileIsNamed(t *testing.T) {
	s := open(t, StoreConfig{})
	put(t, s, "web", true, "cert.pem=1", "key.pem=1")
	shell(t, filepath.Join(s.cfg.Dir, "web"), "", "rm .current/key.pem")
	if list := s.Problems("web", ""); !slices.Equal(list, []string{"key.pem is missing"}) {
		t.Errorf("%q", list)
	}
}

// TestRemoveFollowsNoLink: a removal, and the cleaning after a crash, end at links.
func TestRemoveFollowsNoLink(t *testing.T) {
	for name, command := range others {
		s, outside := open(t, StoreConfig{}), filepath.Join(memory(t), "outside")
		put(t, s, "web", true, "key.pem=1")
		shell(t, s.cfg.Dir, outside, "mkdir $V && echo own >$V/key.pem && echo own >$V/cert.pem")
		shell(t, filepath.Join(s.cfg.Dir, "web"), outside, command)
		s = open(t, s.cfg)
		if err := s.Remove("web"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := os.Lstat(filepath.Join(s.cfg.Dir, "web")); !os.IsNotExist(err) {
			t.Errorf("%s: the directory is left: %v", name, err)
		}
		if got := shell(t, s.cfg.Dir, outside, "cat $V/key.pem $V/cert.pem"); got != "own\nown\n" {
			t.Errorf("%s: outside is %q", name, got)
		}
	}
}

// TestForeignFolder: Open leaves what Rolekey has not made.
func TestForeignFolder(t *testing.T) {
	s := open(t, StoreConfig{})
	shell(t, s.cfg.Dir, "", "mkdir mine; echo x >mine/notes; echo x >file")
	s = open(t, s.cfg)
	if err := s.RemoveAll(); err != nil {
		t.Fatal(err)
	}
	if got := shell(t, s.cfg.Dir, "", "cat mine/notes file"); got != "x\nx\n" {
		t.Errorf("left: %q", got)
	}
}

// TestGrantsFolderIsALink: the folder of all grants is no link to another place. The Store works
// when the link is gone.
func TestGrantsFolderIsALink(t *testing.T) {
	dir := memory(t)
	shell(t, dir, "", "mkdir elsewhere; ln -s elsewhere grants")
	s, err := OpenStore(StoreConfig{Dir: filepath.Join(dir, "grants")})
	if _, putErr := s.Put("web", "", files("a=1")); err == nil || putErr == nil || s.RemoveAll() == nil {
		t.Errorf("it is followed: %v, %v", err, putErr)
	}
	shell(t, dir, "", "rmdir elsewhere; rm grants")
	put(t, s, "web", true, "a=1")
}

func shell(t *testing.T, dir, outside, command string) string {
	t.Helper()
	cmd := exec.Command("/bin/sh", "-euc", command)
	cmd.Dir, cmd.Env = dir, []string{"V=" + outside, "PATH=/usr/bin:/bin"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", command, err, out)
	}
	return string(out)
}
