package cli

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/input/recipients/keytest"
)

// Public keys of two people.
const (
	ageKey  = "age1eypt8yyawlfu2vqn2wa0nxlzfqsc8fu6heaf9l275kwgftvdzecqx8wgwu"
	ageKey2 = "age130d0l0t6emrm3h2dfclw0ze0ukelhgzgn8rmmxr67u93atfs34ysxg2ys6"
	sshKey  = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIEH/2SR2gnyyhxLz7efkKXqaLrwGWPKHSi2iTCVp51zo"
)

func readTexts(values []string) ([]string, error) {
	keys, err := readRecipientKeys("recipient", values, strings.NewReader(ageKey2), time.Now())
	return keys.listTexts(), err
}

func TestRecipientFiles(t *testing.T) {
	want := []string{ageKey, sshKey}
	m := newMachine(t)
	for form, text := range saved("# amy\n " + ageKey + " \n\n" + sshKey + " amy\n") {
		if got, err := readTexts([]string{"@" + m.file("r", text)}); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q, %v", form, got, err)
		}
		if got, err := readTexts([]string{m.file("r", text), ageKey2, sshKey + " twice"}); err != nil || !slices.Equal(got, append(want, ageKey2)) {
			t.Errorf("%s without @: got %q, %v", form, got, err)
		}
	}
}

// An error names the option, the file and the line, but repeats nothing that may be secret.
func TestRecipientRefusals(t *testing.T) {
	m := newMachine(t)
	empty, odd := m.file("empty", "# nobody yet\n"), m.file("odd", ageKey+"\nsecret\n")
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
	if err := os.WriteFile(ageKey, []byte(ageKey2+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := readTexts([]string{ageKey}); err != nil || !slices.Equal(got, []string{ageKey}) {
		t.Errorf("%q, %v", got, err)
	}
}

// All options read the same keys, whatever their files are called.
func TestRecipientValues(t *testing.T) {
	t.Chdir(t.TempDir())
	carol := keytest.NewPGP(t, "carol", 4, time.Now().Add(-time.Hour))
	for name, text := range map[string]string{"ssh-key-1.pub": sshKey, "age1.txt": ageKey, "carol.asc": carol.Public(), "both": sshKey + "\n" + carol.Public()} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a := &app{in: strings.NewReader(ageKey2), now: time.Now}
	for given, want := range map[string]string{"ssh-key-1.pub": sshKey, "age1.txt": ageKey, "-": ageKey2, "carol.asc": "openpgp:", carol.Public(): "openpgp:"} {
		all, err := readTexts([]string{given})
		if err != nil || len(all) != 1 || !strings.HasPrefix(all[0], want) {
			t.Fatalf("%s: got %q, %v", given, all, err)
		}
		if one, err := a.readOneRecipient("recipient", given); err != nil || one != all[0] {
			t.Errorf("%s, for one person: got %q, %v", given, one, err)
		}
	}
	if all, err := readTexts([]string{"both"}); err != nil || len(all) != 2 {
		t.Errorf("got %q, %v", all, err)
	}
	if one, err := a.readOneRecipient("recipient", "both"); err == nil || !strings.Contains(err.Error(), "several keys") {
		t.Errorf("two keys for one person: got %q, %v", one, err)
	}
}
