package noded

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/internal/report/audit"
	"rolekey/rpc"
)

// makeRootKeys returns a file with one line for each name, which is also the key's comment.
func makeRootKeys(names ...string) (found rpc.RootKeysReply) {
	for i, name := range names {
		found.Keys = append(found.Keys, rpc.RootKey{Key: ct.SSHKey(name, 1), File: "keys", Line: i + 1, Comment: name})
	}
	return found
}

func TestChangesOfUnmanagedKeys(t *testing.T) {
	change := func(found rpc.RootKeysReply, edit func(*rpc.RootKeysReply)) rpc.RootKeysReply {
		edit(&found)
		return found
	}
	truncate := func(r *rpc.RootKeysReply) { r.Truncated = true }

	type reads = []rpc.RootKeysReply
	for _, c := range []struct {
		name  string
		reads reads // one for each removalTime, after a list of a and b
		want  string
	}{
		{"moved", reads{makeRootKeys("b", "a"), makeRootKeys("b", "a")}, ""},
		{"doubled", reads{makeRootKeys("a", "b", "a"), makeRootKeys("a", "b"), makeRootKeys("a", "b")}, ""},
		{"rewritten in place", reads{makeRootKeys(), makeRootKeys("a", "b"), makeRootKeys(), makeRootKeys("a", "b")}, ""},
		{"added", reads{makeRootKeys("c", "a", "b"), makeRootKeys("c", "a", "b")}, "added keys:1 >c"},
		{"removed", reads{makeRootKeys("a"), makeRootKeys("a"), makeRootKeys("a")}, "removed keys:2 b>"},
		{"other options", slices.Repeat(reads{change(makeRootKeys("a", "b"), func(r *rpc.RootKeysReply) {
			r.Keys[0].Options = []string{"from"}
		})}, 2), "added keys:1 >a, removed keys:1 a>"},
		{"refusing line", reads{change(makeRootKeys("a", "b", "c"), func(r *rpc.RootKeysReply) { r.Keys[2].Refuses = true })}, ""},
		{"new source", reads{change(makeRootKeys("a", "b"), func(r *rpc.RootKeysReply) { r.Sources = []string{"a command"} })}, "list"},
		{"unreadable", reads{{Problems: []string{"an error"}}}, "list"},
		{"truncated", reads{change(makeRootKeys("a", "b"), truncate), change(makeRootKeys("c", "a"), truncate)}, "list"},
	} {
		var logged loggedKeys
		logged.list(makeRootKeys("a", "b"))

		var got []string
		now := time.Now()
		for i, found := range c.reads {
			events, areExact := logged.compare(found, now.Add(time.Duration(i)*removalTime))
			for _, e := range events {
				got = append(got, fmt.Sprintf("%s %s %s>%s", e.Op, e.Target, e.Before["comment"], e.After["comment"]))
			}
			if !areExact {
				got = append(got, "list")
			}
		}

		if text := strings.Join(got, ", "); text != c.want {
			t.Errorf("%s: got %q, want %q", c.name, text, c.want)
		}
	}
}

func TestUnmanagedKeysAreLoggedWhenTheyChange(t *testing.T) {
	t.Parallel()
	_, h := founded(t)
	m, vendor := h.member(), ct.SSHKey("vendor", 1)
	line := "ssh-ed25519 " + base64.StdEncoding.EncodeToString(vendor.Blob) + " vendor\n"
	h.poll("the first list is complete", func() bool { return h.countAudit(`"unmanaged_key"`) > 0 }) // the fake sshd is a source that cannot be listed

	h.appendKeys(line)
	h.poll("the key is logged", func() bool { return h.countAudit(vendor.Fingerprint()) == 1 })
	h.editFiles(func() { write(t, h.cfg.SSH.AuthorizedKeys, []byte(strings.Replace(h.authorizedKeys(), line, "", 1))) })
	h.poll("the removal is logged", func() bool { return h.countAudit(vendor.Fingerprint()) == 2 })
	if got := m.findUnmanagedComment(vendor.Fingerprint()); got != "vendor" {
		t.Errorf("got the comment %q for the removed key, want vendor", got)
	}
	h.stop()

	var got []string
	for _, l := range linesOf(readAudit(t, h.cfg.Paths.NodedAudit()), audit.UnmanagedKey) {
		if l.Target != "" {
			got = append(got, l.Op)
		}
	}
	if want := []string{"added", "removed"}; !slices.Equal(got, want) {
		t.Errorf("got the lines %q, want %q", got, want)
	}
}

func TestKeyComments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c keyComments
		vendor := makeRootKeys("vendor").Keys
		want := func(when, text string, needsRead bool) {
			t.Helper()
			if got, asks := c.find(vendor[0].Key.Fingerprint()); got != text || asks != needsRead {
				t.Errorf("%s: got %q and %t, want %q and %t", when, got, asks, text, needsRead)
			}
		}
		want("unknown", "", true)
		want("unknown again", "", false)

		c.add(vendor)
		c.add(nil)
		want("removed", "vendor", false)

		time.Sleep(missPause)
		for i := range maxComments {
			c.add(makeRootKeys(fmt.Sprint(i)).Keys)
		}
		want("displaced by newer keys", "", true)
	})
}
