package blocklist

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

var (
	testCluster = cluster.UUID{1}
	testTime    = time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)
)

func makeKeys(names ...string) (keys []cluster.SSHKey) {
	for _, name := range names {
		keys = append(keys, cluster.SSHKey{Type: "ssh-ed25519", Blob: []byte(name)})
	}
	return keys
}

func openDenials(t *testing.T, dir string, id cluster.UUID) *Denials {
	t.Helper()
	d, err := OpenDenials(dir, id)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func denyKeys(t *testing.T, d *Denials, name string, keys ...string) (changed bool) {
	t.Helper()
	changed, err := d.Add(name, makeKeys(keys...), testTime)
	if err != nil {
		t.Fatal(err)
	}
	return changed
}

func TestDenialBindsToKeys(t *testing.T) {
	d := openDenials(t, t.TempDir(), testCluster)
	if !denyKeys(t, d, "bob", "b1") || denyKeys(t, d, "bob", "b1") || !denyKeys(t, d, "bob", "b2") {
		t.Error("only a new key is a change")
	}
	people := []sshkeys.Person{{Name: "alice", Keys: makeKeys("b1", "a")}, {Name: "robert", Keys: makeKeys("b2")}}
	if got, want := d.Filter(people), []sshkeys.Person{{Name: "alice", Keys: makeKeys("a")}}; !reflect.DeepEqual(got, want) {
		t.Errorf("admitted %v, want %v", got, want)
	}
	if !reflect.DeepEqual(people[0].Keys, makeKeys("b1", "a")) {
		t.Error("Filter changed the map's list")
	}
}

func TestDenialIsStoredForOneCluster(t *testing.T) {
	dir := t.TempDir()
	d := openDenials(t, dir, testCluster)
	denyKeys(t, d, "bob", "b")
	if err := d.Save(); err != nil {
		t.Fatal(err)
	}
	if got := openDenials(t, dir, testCluster).List(); !reflect.DeepEqual(got, d.List()) {
		t.Errorf("after a restart: %v, want %v", got, d.List())
	}
	if got := openDenials(t, dir, cluster.UUID{2}).List(); len(got) > 0 {
		t.Errorf("in another cluster: %v", got)
	}
	if err := d.Remove("bob"); err != nil {
		t.Fatal(err)
	}
	if got := openDenials(t, dir, testCluster).List(); len(got) > 0 {
		t.Errorf("after the undo and a restart: %v", got)
	}
	if err := d.Remove("bob"); cluster.CodeOf(err) != cluster.CodeNotFound {
		t.Errorf("a second undo: %v", err)
	}
}

func TestUnwritableDiskOnlyPreventsTheUndo(t *testing.T) {
	d := openDenials(t, filepath.Join(t.TempDir(), "missing"), testCluster)
	denyKeys(t, d, "bob", "b")
	if d.Save() == nil || d.Remove("bob") == nil {
		t.Error("a write succeeded without a directory")
	}
	if got := d.Filter([]sshkeys.Person{{Name: "bob", Keys: makeKeys("b")}}); len(got) > 0 {
		t.Errorf("admitted %v", got)
	}
}

func TestUnreadableFileIsAnError(t *testing.T) {
	for _, text := range []string{"", "{", `{"format":0}`, `{"format":2}`} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, DenialsFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := OpenDenials(dir, testCluster); err == nil {
			t.Errorf("%q was read as no denials", text)
		}
	}
}

func TestLargestFileCanBeRead(t *testing.T) {
	dir := t.TempDir()
	d := openDenials(t, dir, testCluster)
	for i := range maxKeys {
		denyKeys(t, d, fmt.Sprintf("%064d", i), fmt.Sprint(i))
	}
	if _, err := d.Add("bob", makeKeys("b"), testTime); cluster.CodeOf(err) != cluster.CodeTooLarge {
		t.Errorf("one key too many: %v", err)
	}
	if err := d.Save(); err != nil {
		t.Fatal(err)
	}
	if n := len(openDenials(t, dir, testCluster).List()); n != maxKeys {
		t.Errorf("%d denials, want %d", n, maxKeys)
	}
}
