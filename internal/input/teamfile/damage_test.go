package teamfile

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// wantRefusal checks that the error has line n and a text, and names nobody but owner.
func wantRefusal(t *testing.T, lines []string, n int, owner, says string) {
	t.Helper()
	_, err := Parse("f", []byte(strings.Join(lines, "\n")))
	got := strings.NewReplacer("alice@laptop", "", "gpg --export --armor", "").Replace(fmt.Sprint(err)) // examples
	blamesOther := slices.ContainsFunc([]string{"alice", "dana", "carol"}, func(name string) bool {
		return !strings.Contains(owner, name) && strings.Contains(got, name)
	})
	if !strings.HasPrefix(got, fmt.Sprintf("f:%d: ", n)) || blamesOther || !strings.Contains(got, says) || strings.Contains(got, " --") {
		t.Errorf("line %d, %q: %v; want %q", n, lines[n-1], err, says)
	}
}

func TestInsertedLineIsNamed(t *testing.T) {
	lines := strings.Split(sample, "\n")
	for i := range lines {
		insert := func(line string) []string { return slices.Insert(slices.Clone(lines), i, line) }
		for _, marker := range []string{"<<<<<<< HEAD", "||||||| base", "=======", ">>>>>>> topic", "<<<<<<<<<<< ours", "  =======", "%%%%%%% diff", "+++++++ side 2", ">>>> ORIGINAL"} {
			wantRefusal(t, insert(marker), i+1, "", "merge conflict")
		}
		if isInList := 2 <= i && i <= 4; isInList {
			continue
		}
		for _, line := range []string{
			"[admin.bob", "admin.bob]", "admin.bob", "[admin.]", "[admin.", "[admin bob]", "[admin.bob]]", "[[admin.bob]", "[[admin.bob]]", "[bob]", "[Admin.bob]", "[]", "[",
			"(admin.bob)", `[admin."bob]`, "[admin.Bob Miller]", "[admin.bob] x", "+[admin.bob]", "\u00a0[admin.bob]", "bob", "// bob", "]", "= 1", "# \xe4", "# \x1b", "\x00", plainKey,
		} {
			wantRefusal(t, insert(line), i+1, "", "")
		}
	}
}

func TestDamagedLineIsNamed(t *testing.T) {
	lines, owner := strings.Split(sample, "\n"), ""
	for i, line := range lines {
		if strings.HasPrefix(line, "[") {
			owner = line
		}
		damaged := []string{line + " x", "?" + line, line + `"`}
		for at := range line { // cut off, and without one character
			damaged = append(damaged, line[:at], line[:at]+line[at+1:])
		}
		for _, text := range damaged {
			file := slices.Concat(lines[:i], []string{text}, lines[i+1:])
			if _, err := Parse("f", []byte(strings.Join(file, "\n"))); err != nil && text != "" {
				wantRefusal(t, file, i+1, owner, "")
			}
		}
	}
}

func TestMistakeAcrossLinesIsNamed(t *testing.T) {
	for _, c := range []struct {
		text        string
		line        int
		owner, says string
	}{
		{"on = [\n'a',\n\n[admin.carol]", 2, "alice", "has no end"},
		{"on = [\n'a',\n\n", 2, "alice", "has no end"},
		{"on = [\n'a' # first\n\n'b']", 3, "alice", "comma is missing"},
		{"on = [\n'a', # ,\n1]", 4, "alice", "want a list"},
		{"recipient = '''\nx\n[admin.carol]\n", 2, "alice", "has no end"},
		{"recipient = '''\nx\n[admin.carol]\nrecipient = '''x\n'''", 2, "alice", "has no end"},
		{"recipient = '''\nx\n[admin.carol]\nrecipient = '''\n-----BEGIN PGP\n'''", 2, "alice", "has no end"},
		{"recipient = '''\n<<<<<<< HEAD\n'''", 3, "", "merge conflict"},
		{"on = ['a']\n#[admin.carol]\non = [\n'b',\n]", 4, "", "header that is missing"},
		{"[admin.carol]\n[admin.alice]", 3, "alice", "defined twice"},
		{"[admin]\non = ['a']", 3, "", "belongs to nobody"},
		{"[admin]\ncarol = {on = ['a'], from = [\n'a',\n1]}", 5, "carol", "want a list"},
		{"until = 2027-02-30", 2, "alice", "2027-03-01"},
		{"until = 01.03.2027", 2, "alice", "2027-03-01"},
		{"until =\u00a02027-03-01", 2, "alice", "invisible character"},
		{"until = never", 2, "alice", "needs quotes"},
		{"ssh_keys = [\n\"\\u0078\"]\n[admin.carol]\non = ['x']", 3, "alice", "no public SSH key"},
		{"ssh_keys = ['" + plainKey + " " + tokenKey + "']", 2, "alice", "quotes of its own"},
	} {
		wantRefusal(t, strings.Split("[admin.alice]\n"+c.text, "\n"), c.line, c.owner, c.says)
	}
}
