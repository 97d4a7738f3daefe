package seal

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// One lock key encrypts every version of the file.
func TestG9KeyringRepeatsNoNonce(t *testing.T) {
	k, path := newRing(t)
	readNonce := func(err error) string {
		if err != nil {
			t.Fatal(err)
		}
		_, box, _ := bytes.Cut(readFile(t, path), []byte("\n"+sealedWord))
		return string(box[:2*nonceSize])
	}

	first := readNonce(k.Relock(NewLockKey()))
	if second := readNonce(k.DropRetiring()); second == first {
		t.Errorf("got the nonce %s twice, want a new one for each version", first)
	}
}

func TestG9RecordsRepeatNoNonce(t *testing.T) {
	k := ringOf(ours, 1)
	first := k.Seal("p", 1, nil)
	if second := k.Seal("p", 1, nil); bytes.Equal(first, second) {
		t.Errorf("got the record %x twice, want different nonces", first)
	}
}

func TestCreateNeedsClusterAndNode(t *testing.T) {
	for _, ctx := range []Context{{Cluster: uuidA}, {Node: uuidB}} {
		if _, err := Ensure(filepath.Join(t.TempDir(), "keyring"), ctx); err == nil {
			t.Errorf("%v: got a keyring, want an error", ctx)
		}
	}
}

func TestDataKeyHasOneSize(t *testing.T) {
	for _, size := range []int{keySize - 1, keySize + 1} {
		if _, err := newDataKey(make([]byte, size), Active); err == nil {
			t.Errorf("%d bytes: got a key, want an error", size)
		}
	}
}

func TestMalformedKeyringWithCorrectChecksum(t *testing.T) {
	lock := lockOf(1)
	set := *ringOf(ours, 1).keys.Load()
	set.lock = lock
	head := encodeHead(ours, lock.ID())
	good := string(encodeKeyring(ours, &set, [nonceSize]byte{}))
	box := good[len(head)+len(sealedWord) : len(good)-sumLine]

	for name, body := range map[string]string{
		"incomplete head":    strings.TrimSuffix(head, "\n"),
		"key without secret": encodeHead(ours, KeyID{}) + "key 00 active\n",
		"short nonce":        head + sealedWord + "00\n",
		"upper-case box":     head + sealedWord + strings.ToUpper(box),
	} {
		if _, _, err := parseKeyring(withSum([]byte(body)), lock); !errors.Is(err, ErrKeyringDamaged) {
			t.Errorf("%s: got %v, want %v", name, err, ErrKeyringDamaged)
		}
	}
}

// The temporary file may hold unlocked keys, so a failure to remove it is an error.
func TestTemporaryFileCannotBeRemoved(t *testing.T) {
	k, path := newRing(t)
	other := path + "-other"
	for _, p := range []string{path, other} {
		if err := os.MkdirAll(filepath.Join(atomicfile.TempName(p), "content"), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	if _, err := OpenLocked(path, ours, LockKey{}); err == nil {
		t.Error("Open: got a keyring, want an error")
	}
	if _, err := Ensure(other, ours); err == nil {
		t.Error("Ensure: got a keyring, want an error")
	}
	if err := k.SealFile(other, "p", cluster.NewSecret([]byte("x"))); err == nil {
		t.Error("SealFile: got success, want an error")
	}
}

func TestEnsureCannotLookForSealedData(t *testing.T) {
	_, file := newRing(t)
	path := file + "-new"

	if _, err := Ensure(path, ours, filepath.Join(file, "raft.db")); !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("Ensure: got %v, want %v", err, syscall.ENOTDIR)
	}
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the new keyring: got %v, want %v", err, fs.ErrNotExist)
	}
}

func TestPipeIsNotRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := readPrivate(path, 1); err == nil {
		t.Errorf("got %q, want an error", got)
	}
}

func TestLastChunkCannotBeWritten(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "stream"))
	if err != nil {
		t.Fatal(err)
	}
	w, err := ringOf(ours, 1).NewStreamWriter(f, "p", 1)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}

	if err := w.Close(); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("got %v, want %v", err, fs.ErrClosed)
	}
}

func TestRecordEndsWithinHeader(t *testing.T) {
	if _, err := ringOf(ours, 1).Open("p", 1, []byte{formatRecord}); !errors.Is(err, ErrTruncated) {
		t.Errorf("got %v, want %v", err, ErrTruncated)
	}
}

func TestEnsureCreatesMissingKeyring(t *testing.T) {
	if k, err := Ensure(filepath.Join(t.TempDir(), "keyring"), ours); k == nil || err != nil {
		t.Errorf("got %v and %v, want a keyring", k, err)
	}
}

func TestKeyOfStream(t *testing.T) {
	k := ringOf(ours, 1)
	want := k.Keys()[0].ID
	if got, err := KeyOf(sealStream(t, k, 1, nil)); got != want || err != nil {
		t.Errorf("got %s and %v, want %s", got, err, want)
	}
}

func TestMistypedLockKey(t *testing.T) {
	good := string(lockOf(0).Text(ours).Reveal())
	at := strings.LastIndex(good, "0000")

	for name, text := range map[string]string{
		"no title":        strings.TrimPrefix(good, lockTitle),
		"wrong character": good[:at] + "2" + good[at+1:],
	} {
		if _, err := ParseLockKey([]byte(text), ours); !errors.Is(err, ErrLockTypo) {
			t.Errorf("%s: got %v, want %v", name, err, ErrLockTypo)
		}
	}
}
