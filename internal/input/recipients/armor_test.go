package recipients

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"filippo.io/age/armor"
)

func TestRemoveArmor(t *testing.T) {
	want := bytes.Repeat([]byte("binary"), maxArmorLine)
	var armored bytes.Buffer
	w := armor.NewWriter(&armored)
	if _, err := w.Write(want); err != nil || w.Close() != nil {
		t.Fatal("cannot write the armor")
	}

	for name, file := range map[string]io.Reader{"binary": bytes.NewReader(want), "armored": &armored} {
		if got, err := io.ReadAll(RemoveArmor(file)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %d bytes and %v, want the %d bytes written", name, len(got), err, len(want))
		}
	}
}

func TestOverlongArmorIsNotReadWhole(t *testing.T) {
	file := strings.NewReader(armor.Header + "\n" + strings.Repeat("A", 1<<20))
	_, err := io.ReadAll(RemoveArmor(file))
	if read := file.Size() - int64(file.Len()); !errors.Is(err, errLongLine) || read > 4*maxArmorLine {
		t.Errorf("got %v after %d bytes, want %q within a few thousand", err, read, errLongLine)
	}
}
