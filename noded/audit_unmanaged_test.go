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
	"rolekey/internal/slack"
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
	h.poll("the first list is complete", func() bool {
		m.unmanaged.mu.Lock()
		defer m.unmanaged.mu.Unlock()
		return m.unmanaged.served > 0
	})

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

func TestCommentOfANewKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, found := newKeyComments(), makeRootKeys("vendor")
		go func() {
			<-c.wake
			c.endRead(c.beginRead(), found.Keys)
		}()
		if got := c.find(found.Keys[0].Key.Fingerprint()); got != "vendor" {
			t.Errorf("got %q for a key that no read had found yet, want vendor", got)
		}

		// Nobody serves the next request, as on a disk that hangs.
		c.requestRead()
		began := time.Now()
		for range 100 {
			c.find("unknown")
		}
		if got, want := time.Since(began), slack.Add(commentPatience); got != want {
			t.Errorf("the lookups took %s in all, want %s", got, want)
		}
	})
}
