package core

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/input/recipients/keytest"
	"rolekey/tools/cli/clitest"
)

func readTexts(values []string) ([]string, error) {
	keys, err := ReadRecipientKeys("recipient", values, strings.NewReader(clitest.AgeKey2), time.Now())
	return keys.ListTexts(), err
}

func TestRecipientFiles(t *testing.T) {
	want := []string{clitest.AgeKey, clitest.SSHKey}
	for form, text := range clitest.EncodeAsEditors("# amy\n " + clitest.AgeKey + " \n\n" + clitest.SSHKey + " amy\n") {
		if got, err := readTexts([]string{"@" + clitest.WriteFile(t, "r", text)}); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q, %v", form, got, err)
		}
		if got, err := readTexts([]string{clitest.WriteFile(t, "r", text), clitest.AgeKey2, clitest.SSHKey + " twice"}); err != nil || !slices.Equal(got, append(want, clitest.AgeKey2)) {
			t.Errorf("%s without @: got %q, %v", form, got, err)
		}
	}
}

// An error names the option, the file and the line, but repeats nothing that may be secret.
func TestRecipientRefusals(t *testing.T) {
	empty, odd := clitest.WriteFile(t, "empty", "# nobody yet\n"), clitest.WriteFile(t, "odd", clitest.AgeKey+"\nsecret\n")
	for given, want := range map[string]string{
		"missing.pub":      "--recipient missing.pub: no such file",
		empty:              empty + ": it contains no key",
		odd:                odd + ": line 2: this is no public key",
		"":                 "--recipient: the value is empty",
		"openpgp:xjMEZ/b+": "--recipient: ",
		"rk1.abcdefgh":     "--recipient: this is no public key",
		"c2Vj/mV0":         "--recipient: this is no public key",
	} {
		got, err := readTexts([]string{given})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %q, %v; want %q", given, got, err, want)
		}
	}
}

// A file cannot take the place of a key by having its text as a name.
func TestRecipientIsNoFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile(clitest.AgeKey, []byte(clitest.AgeKey2+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := readTexts([]string{clitest.AgeKey}); err != nil || !slices.Equal(got, []string{clitest.AgeKey}) {
		t.Errorf("%q, %v", got, err)
	}
}

// All options read the same keys, whatever their files are called.
func TestRecipientValues(t *testing.T) {
	t.Chdir(t.TempDir())
	carol := keytest.NewPGP(t, "carol", 4, time.Now().Add(-time.Hour))
	for name, text := range map[string]string{"ssh-key-1.pub": clitest.SSHKey, "age1.txt": clitest.AgeKey, "carol.asc": carol.Public(), "both": clitest.SSHKey + "\n" + carol.Public()} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a := &App{In: strings.NewReader(clitest.AgeKey2), Now: time.Now}
	for given, want := range map[string]string{"ssh-key-1.pub": clitest.SSHKey, "age1.txt": clitest.AgeKey, "-": clitest.AgeKey2, "carol.asc": "openpgp:", carol.Public(): "openpgp:"} {
		all, err := readTexts([]string{given})
		if err != nil || len(all) != 1 || !strings.HasPrefix(all[0], want) {
			t.Fatalf("%s: got %q, %v", given, all, err)
		}
		if one, err := ReadOneRecipient(a, "recipient", given); err != nil || one != all[0] {
			t.Errorf("%s, for one person: got %q, %v", given, one, err)
		}
	}
	if all, err := readTexts([]string{"both"}); err != nil || len(all) != 2 {
		t.Errorf("got %q, %v", all, err)
	}
	if one, err := ReadOneRecipient(a, "recipient", "both"); err == nil || !strings.Contains(err.Error(), "several keys") {
		t.Errorf("two keys for one person: got %q, %v", one, err)
	}
}
