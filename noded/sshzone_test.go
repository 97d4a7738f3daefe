package noded

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"rolekey/noded/sshdtest"
)

// TestG4ZoneChanges: a sshd before 9.1 reads expiry times in local time. When that
// changes they are written anew, and mean what they meant; nobody else is blamed.
func TestG4ZoneChanges(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.asks("authorizedkeysfile .ssh/a\n")
	script := strings.Replace(h.read(h.cfg.SSH.SSHD), "OpenSSH_9.2p1", "OpenSSH_8.4p1", 1)
	sshdtest.WriteScript(t, h.cfg.SSH.SSHD, script)
	local := h.cfg.Paths.In("/etc/localtime")
	set := func(name string) {
		if _, err := os.Stat("/usr/share/zoneinfo/" + name); err != nil {
			t.Skip("SKIP: no time zones here:", err)
		}
		if err := errors.Join(os.Symlink("/usr/share/zoneinfo/"+name, local+".new"), os.Rename(local+".new", local)); err != nil {
			t.Fatal(err)
		}
	}
	set("Asia/Tokyo")
	w := foundedOn(t, h)
	var first time.Time
	for _, name := range []string{"Asia/Tokyo", "America/Phoenix", "UTC"} {
		set(name)
		if p := h.push(w); len(p) != 0 {
			t.Errorf("%s: problems %q", name, p)
		}
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		m := regexp.MustCompile(`expiry-time="(\d{14})"`).FindStringSubmatch(h.read(h.inHome(".ssh/a")))
		if m == nil {
			t.Fatalf("no expiry in local time in %s", h.read(h.inHome(".ssh/a")))
		}
		at, err := time.ParseInLocation("20060102150405", m[1], zone)
		if err != nil {
			t.Fatal(err)
		}
		if first.IsZero() {
			first = at
		}
		if !at.Equal(first) {
			t.Errorf("%s: the keys expire at %s, and did at %s", name, at.UTC(), first.UTC())
		}
	}
	if n := h.member().ssh.Repairs(); n != 0 {
		t.Errorf("%d repairs are counted", n)
	}
}
