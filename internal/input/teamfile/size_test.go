package teamfile

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// repeatTable returns the tables of n people, each with the given content.
func repeatTable(n int, content string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "[admin.p%d]\n%s", i, content)
	}
	return b.String()
}

func TestTooManyPeopleOrKeys(t *testing.T) {
	for text, want := range map[string]string{
		repeatTable(maxPeople+1, ""): "f:2049: more than 2048 people",
		repeatTable(2, "ssh_keys = ["+strings.Repeat("'',", maxKeys/2+1)+"]\n"): "f:4: admin.p1.ssh_keys: the file has more than 4096 SSH keys",
	} {
		_, err := Parse("f", []byte(text))
		partial, ok := errors.AsType[*PartialError](err)
		if !ok || err.Error() != want {
			t.Fatalf("got %.200v, want the partial error %s", err, want)
		}
		if f := partial.File; len(f.Unread) != len(f.People) {
			t.Errorf("%s: %d of %d people are marked as unread, want all", want, len(f.Unread), len(f.People))
		}
	}
}

func TestOverlongKey(t *testing.T) {
	const key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB "
	parse := func(length int) error {
		_, err := Parse("f", []byte(repeatTable(1, "ssh_keys = ['"+key+strings.Repeat("A", length-len(key))+"']\n")))
		return err
	}

	if err := parse(maxKeyText); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	const want = "f:2: admin.p0.ssh_keys[1]: the text has more than 65536 bytes, and must be one key"
	if err := parse(maxKeyText + 1); err == nil || err.Error() != want {
		t.Errorf("got %.200v, want %s", err, want)
	}
}

func TestTablesAreCountedBeforeParsing(t *testing.T) {
	_, err := Parse("f", []byte("?\n"+repeatTable(140000, "")))
	if want := "f:8194: more than 16384 keys, tables, lists and unquoted list items"; err == nil || err.Error() != want {
		t.Errorf("got %.200v, want %s", err, want)
	}
}

// TestLargestTeamIsAccepted: 256 people who list 4096 nodes, one on each line, and 1000 with only a certificate.
func TestLargestTeamIsAccepted(t *testing.T) {
	text := repeatTable(256, "on = ["+strings.Repeat("'node:a',\n", 4096)+"]\n")
	text += strings.ReplaceAll(repeatTable(1000, "ssh_keys = []\non = ['none']\nfrom = ['anywhere']\nuntil = 'never'\n"), ".p", ".q")
	text += "#" + strings.Repeat("x", MaxFile-len(text)-1)

	if f, err := Parse("f", []byte(text)); err != nil || len(f.People) != 1256 {
		t.Errorf("got %v, want 1256 people", err)
	}
}

// TestErrorsNeedNoFurtherParsing: twenty errors cost no more memory than none.
func TestErrorsNeedNoFurtherParsing(t *testing.T) {
	measure := func(until string) (uint64, error) {
		text := []byte(repeatTable(20, "on = ['"+strings.Repeat("x", 50000)+"']\nuntil = "+until+"\n"))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Parse("f", text)
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc, err
	}

	valid, err := measure("2027-03-01")
	if err != nil {
		t.Fatal(err)
	}
	invalid, err := measure("true")
	if err == nil || !strings.Contains(err.Error(), "f:60: admin.p19.until: ") {
		t.Errorf("got %v, want an error for line 60", err)
	}
	if invalid > 2*valid {
		t.Errorf("allocated %d bytes, want about %d as for a valid file", invalid, valid)
	}
}
