package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"rolekey/internal/bounded"
)

type reader func(path string, limit int64) ([]byte, error)

func readIntoNew(path string, limit int64) ([]byte, error) {
	return ReadPlainStartInto(path, make([]byte, limit))
}

func createFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLongFileIsRefused(t *testing.T) {
	path := createFile(t, "12345")
	for name, read := range map[string]reader{"ReadFile": ReadFile, "ReadPlain": ReadPlain} {
		if text, err := read(path, 5); string(text) != "12345" || err != nil {
			t.Errorf("%s at the limit: %q, %v", name, text, err)
		}
		text, err := read(path, 4)
		if _, ok := errors.AsType[*bounded.TooLargeError](err); !ok || text != nil || err.Error() != path+" is larger than 4 bytes" {
			t.Errorf("%s beyond the limit: %q, %v", name, text, err)
		}
	}

	if text, err := ReadFile("/dev/zero", 4); text != nil || err == nil {
		t.Errorf("an endless file: %q, %v", text, err)
	}
}

func TestStartOfLongFile(t *testing.T) {
	path := createFile(t, "12345")
	for name, read := range map[string]reader{"ReadFileStart": ReadFileStart, "ReadPlainStart": ReadPlainStart, "ReadPlainStartInto": readIntoNew} {
		for limit, want := range map[int64]string{4: "1234", 5: "12345", 6: "12345"} {
			if text, err := read(path, limit); string(text) != want || err != nil {
				t.Errorf("%s of %d bytes: %q, %v", name, limit, text, err)
			}
		}
		if _, err := read(path+"s", 4); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s of a missing file: %v", name, err)
		}
	}
}

// TestJSONHidesNothingBeyondTheLimit: the first MiB of the file is a valid document.
func TestJSONHidesNothingBeyondTheLimit(t *testing.T) {
	path := createFile(t, "{}"+strings.Repeat(" ", maxSmall)+"damage")
	if ok, err := ReadJSON(path, new(struct{})); ok || err == nil {
		t.Errorf("got %t and %v, want an error", ok, err)
	}
}

func TestPlainReadersFollowNoLinkAndAwaitNoWriter(t *testing.T) {
	path := createFile(t, "text")
	link, pipe := path+"-link", path+"-pipe"
	if err := errors.Join(os.Symlink(path, link), syscall.Mkfifo(pipe, 0o600)); err != nil {
		t.Fatal(err)
	}
	for name, read := range map[string]reader{"ReadPlain": ReadPlain, "ReadPlainStart": ReadPlainStart, "ReadPlainStartInto": readIntoNew} {
		if text, err := read(link, 10); err == nil {
			t.Errorf("%s of a link: %q", name, text)
		}
		if text, _ := read(pipe, 10); len(text) > 0 {
			t.Errorf("%s of a pipe: %q", name, text)
		}
	}
}
