package seal

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	_ "rolekey/tests/harness/seeded"
)

// lockOf returns the lock key whose bytes have all the same value.
func lockOf(fill byte) LockKey {
	return LockKey{cluster.NewSecret(bytes.Repeat([]byte{fill}, keySize))}
}

// checkLocked opens the keyring with the key, and a record that was sealed with each of
// its keys.
func checkLocked(t *testing.T, path string, lock LockKey, records ...[]byte) *Keyring {
	t.Helper()
	k, err := OpenLocked(path, ours, lock)
	if err != nil {
		t.Fatal(err)
	}
	id, locked, err := LockID(path)
	if gotID, got := k.Locked(); err != nil || got != locked || gotID != id || id != lock.ID() || locked == lock.IsZero() {
		t.Fatalf("locked with %s, %v, %v, want %s", id, locked, err, lock.ID())
	}
	for i, r := range records {
		if text, err := k.Open("p", 1, r); err != nil || string(text) != "x" {
			t.Fatalf("record %d: got %q, %v", i, text, err)
		}
	}
	return k
}

func TestRelock(t *testing.T) {
	k, path := newRing(t)
	records := [][]byte{k.Seal("p", 1, []byte("x"))}
	old := readFile(t, path)
	for i, lock := range []LockKey{NewLockKey(), NewLockKey(), {}, NewLockKey()} {
		before := k.Keys()[0].ID
		if err := k.Relock(lock); err != nil {
			t.Fatal(err)
		}
		if got := k.Keys(); len(got) != i+2 || got[0].ID == before || got[1] != (KeyInfo{before, Retiring}) {
			t.Fatalf("relock %d: got keys %v", i, got)
		}
		records = append(records, k.Seal("p", 1, []byte("x")))
		checkLocked(t, path, lock, records...)
		written := readFile(t, path)
		if err := k.Relock(lock); err != nil || !bytes.Equal(written, readFile(t, path)) {
			t.Fatalf("relock %d, again with the same key: the file changed, or %v", i, err)
		}
	}
	lock := k.keys.Load().lock
	if _, err := k.Rotate(); err != nil {
		t.Fatal(err)
	}
	if k = checkLocked(t, path, lock, records...); len(k.Keys()) != len(records)+1 {
		t.Fatalf("after Rotate: got keys %v", k.Keys())
	}
	last := k.Seal("p", 1, []byte("x"))
	for range 2 {
		if err := k.DropRetiring(); err != nil {
			t.Fatal(err)
		}
		k = checkLocked(t, path, lock, last)
	}
	if _, err := k.Open("p", 1, records[0]); len(k.Keys()) != 1 || !errors.Is(err, ErrWrongKey) {
		t.Fatalf("a dropped key opens: %v", err)
	}
	// The first file, which was not locked, opens nothing that was sealed since then.
	writeFile(t, path, old)
	if _, err := checkLocked(t, path, LockKey{}, records[0]).Open("p", 1, last); !errors.Is(err, ErrWrongKey) {
		t.Fatalf("the keyring from before the lock opens a record from after it: %v", err)
	}
}

// TestG6LockedFileShowsNoKey searches the file for every key in the forms in which it
// could stand there.
func TestG6LockedFileShowsNoKey(t *testing.T) {
	k, path := newRing(t)
	lock := NewLockKey()
	if err := k.Relock(lock); err != nil {
		t.Fatal(err)
	}
	file := readFile(t, path)
	secrets := [][]byte{lock.secret.Reveal()}
	for _, key := range k.keys.Load().all {
		secrets = append(secrets, key.secret.Reveal(), key.ID[:])
	}
	for _, s := range secrets {
		if bytes.Contains(file, s) || strings.Contains(strings.ToLower(string(file)), hex.EncodeToString(s)) {
			t.Errorf("the file shows a key or its id:\n%s", file)
		}
	}
}

func TestOpenLockedKeyring(t *testing.T) {
	k, path := newRing(t)
	lock := NewLockKey()
	if err := k.Relock(lock); err != nil {
		t.Fatal(err)
	}
	temp := atomicfile.TempName(path)
	writeFile(t, temp, []byte("keys in clear"))
	for name, open := range map[string]func() (*Keyring, error){
		"Open":   func() (*Keyring, error) { return OpenLocked(path, ours, LockKey{}) },
		"Ensure": func() (*Keyring, error) { return Ensure(path, ours, path) },
	} {
		if _, err := open(); !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), lock.ID().String()) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if !atomicfile.Missing(temp) {
		t.Error("keys lie on under the temporary name")
	}
	if _, err := OpenLocked(path, ours, NewLockKey()); !errors.Is(err, ErrWrongLockKey) {
		t.Errorf("wrong key: got %v", err)
	}
	for _, ctx := range []Context{{uuidC, uuidB, 1}, {uuidA, uuidC, 1}, {uuidA, uuidB, 2}} {
		if _, err := OpenLocked(path, ctx, lock); !errors.Is(err, ErrKeyringForeign) {
			t.Errorf("%v: got %v", ctx, err)
		}
	}
	if _, _, err := LockID(path + "-missing"); !errors.Is(err, ErrKeyringMissing) {
		t.Errorf("LockID of a missing file: got %v", err)
	}
}

// TestG9LockedKeyringTampered changes every bit of the file, also with a correct checksum.
func TestG9LockedKeyringTampered(t *testing.T) {
	lock := lockOf(3)
	ring := ringOf(ours, 1, 2)
	ring.keys.Load().lock = lock
	good := encodeRing(ring)
	if _, set, err := parseKeyring(good, lock); err != nil || len(set.all) != 2 {
		t.Fatalf("got %v, %v", set, err)
	}
	for bit := range 8 * len(good) {
		bad := bytes.Clone(good)
		bad[bit/8] ^= 1 << (bit % 8)
		for _, text := range [][]byte{bad, withSum(bytes.Clone(bad[:len(bad)-sumLine]))} {
			if bytes.Equal(text, good) {
				continue // the bit was one of the checksum
			}
			_, _, err := parseKeyring(text, lock)
			if !errors.Is(err, ErrKeyringDamaged) && !errors.Is(err, ErrUnknownFormat) && !errors.Is(err, ErrWrongLockKey) {
				t.Fatalf("bit %d: got %v", bit, err)
			}
		}
	}
	for n := range len(good) {
		if _, _, err := parseKeyring(good[:n], lock); !errors.Is(err, ErrKeyringDamaged) && !errors.Is(err, ErrUnknownFormat) {
			t.Fatalf("%d bytes: got %v", n, err)
		}
	}
}

func TestLockKeyText(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		key := LockKey{cluster.NewSecret(rapid.SliceOfN(rapid.Byte(), keySize, keySize).Draw(rt, "key"))}
		text := string(key.Text(ours).Reveal())
		if strings.ContainsAny(text, " \n") || !strings.Contains(text, uuidB.String()[:8]) {
			rt.Fatalf("not one word that names the node: %q", text)
		}
		if got, err := ParseLockKey([]byte(text), ours); err != nil || got.ID() != key.ID() {
			rt.Fatalf("got %v, %v", got, err)
		}
		// Another character anywhere, one left out, and one twice.
		i := rapid.IntRange(0, len(text)-1).Draw(rt, "at")
		other := rapid.SampledFrom([]string{"", text[i:i+1] + text[i:i+1], "7", "q", "u", "é"}).Draw(rt, "instead")
		if text[i] == '-' || other == text[i:i+1] {
			return
		}
		if _, err := ParseLockKey([]byte(text[:i]+other+text[i+1:]), ours); !errors.Is(err, ErrLockTypo) {
			rt.Fatalf("%q instead of character %d: got %v", other, i, err)
		}
	})
}

func TestLockKeyAsPeoplePasteIt(t *testing.T) {
	key := lockOf(0) // has many digits that look like letters
	text := string(key.Text(ours).Reveal())
	for name, pasted := range map[string]string{
		"line end":      text + "\n",
		"Windows":       "\ufeff" + text + "\r\n",
		"upper case":    strings.ToUpper(text),
		"quoted":        `  "` + text + `" `,
		"mailed":        "> " + text[:40] + "\n> " + text[40:] + "\n",
		"blanks":        strings.ReplaceAll(text, "-", " "),
		"no hyphens":    strings.ReplaceAll(text, "-", ""),
		"dashes":        strings.ReplaceAll(text, "-", "\u2013"),
		"letter o":      strings.ReplaceAll(text, "0", "O"),
		"with a remark": "# key of node2\n" + text,
	} {
		if got, err := ParseLockKey([]byte(pasted), ours); err != nil || got.ID() != key.ID() {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
	for _, other := range []string{"", "rklock1", "rklock1-1b4e28ba", text + "0", text + text, strings.Repeat("x", 1000)} {
		if _, err := ParseLockKey([]byte(other), ours); !errors.Is(err, ErrLockTypo) {
			t.Errorf("%.30q: got %v", other, err)
		}
	}
	_, err := ParseLockKey([]byte(text), Context{uuidA, uuidC, 1})
	if !errors.Is(err, ErrLockForeign) || !strings.Contains(err.Error(), uuidB.String()[:8]) {
		t.Errorf("on another node: got %v", err)
	}
}

func TestG6LockKeyNeverPrints(t *testing.T) {
	key := NewLockKey()
	secret := key.secret.Reveal()
	holder := struct {
		Key     LockKey
		private *LockKey
	}{key, &key}
	encoded, err := json.Marshal(holder)
	if err != nil {
		t.Fatal(err)
	}
	printed := string(encoded)
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%X", "%d", "%b"} {
		printed += fmt.Sprintf(verb+verb+verb, key, &key, holder)
	}
	for _, form := range []string{string(secret), hex.EncodeToString(secret), fmt.Sprint(secret)[1:20]} {
		if strings.Contains(strings.ToLower(printed), strings.ToLower(form)) {
			t.Errorf("the key is shown in %s", printed)
		}
	}
}

func FuzzParseLockKey(f *testing.F) {
	f.Add([]byte(lockOf(3).Text(ours).Reveal()))
	f.Add([]byte("rklock1-"))
	f.Fuzz(func(t *testing.T, text []byte) {
		key, err := ParseLockKey(text, ours)
		if err != nil {
			if !errors.Is(err, ErrLockTypo) && !errors.Is(err, ErrLockForeign) {
				t.Fatal(err)
			}
			return
		}
		if again, err := ParseLockKey(key.Text(ours).Reveal(), ours); err != nil || again.ID() != key.ID() {
			t.Fatalf("the same key does not parse again: %v", err)
		}
	})
}
