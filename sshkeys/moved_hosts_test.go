package sshkeys

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"rolekey/cluster"
)

const hashedHost = "|1|F1E1KeoE/eEWhi10WpGv4OdiO6Y=|3988QV0VE8wmZL7suNrYQLITLCg= "

// These are lines of known_hosts. nodeA is in the cluster, nodeB was in it, and theirNode is in another.
var (
	theirNode   = cluster.NodeID{0x77}
	replacedKey = hashedHost + keyText(fixedKey(2), nodeA) + "\n"
	formerName  = "old.example,192.0.2.1 " + keyText(fixedKey(1), nodeA) + "\n"
	removedHost = "b.example,[b.example]:99 " + keyText(fixedKey(3), nodeB) + "\n"
	theirHost   = "a.example " + keyText(fixedKey(1), theirNode) + "\n"
	theirHashed = hashedHost + keyText(fixedKey(2), theirNode) + "\n"
)

// hostNearMisses are lines that differ in one way from a line of the cluster.
var hostNearMisses = []string{
	hashedHost + strings.TrimSpace(textOf(fixedKey(2), "")) + "\n", // as ssh adds it
	hashedHost + textOf(fixedKey(2), "mine") + "\n",
	hashedHost + textOf(fixedKey(2), personPrefix+"bob") + "\n",
	hashedHost + keyText(fixedKey(2), nodeA) + " mine\r\n",
	"|1|abc=|def= " + keyText(fixedKey(2), nodeA) + "\n",
	"*," + replacedKey,
	strings.Replace(replacedKey, " ", ",* ", 1),
	"@revoked " + replacedKey,
	"@cert-authority " + formerName,
	"#" + replacedKey,
	"*." + formerName,
}

func makeHostBlock(t testing.TB, hosts ...Host) Block {
	t.Helper()
	b, err := KnownHostsBlock(ourID, hosts)
	if err != nil {
		t.Fatal(err)
	}
	b.HasNode = func(id cluster.NodeID) bool { return id == nodeA || id == nodeB }
	return b
}

func TestMovedHostLines(t *testing.T) {
	b := makeHostBlock(t, host("a.example", 22, "192.0.2.1"))
	ours, misses := string(b.Bytes()), strings.Join(hostNearMisses, "")
	for name, c := range map[string]struct {
		old, want string
		damaged   bool
	}{
		"intact":                   {ours, ours, false},
		"hashed":                   {begin + replacedKey + end, ours, false},
		"unknown in our block":     {begin + theirHashed + end, ours, false},
		"near misses":              {ours + misses, ours + misses, false},
		"theirs without markers":   {ours + theirHost + theirHashed, ours + theirHost + theirHashed, false},
		"their block":              {ours + beginO + theirHashed + endO, ours + beginO + theirHashed + endO, false},
		"copies below the block":   {ours + replacedKey + formerName + removedHost, ours, true},
		"CRLF, and no newline":     {strings.Replace(replacedKey, "\n", "\r\n", 1) + strings.TrimSpace(removedHost), ours, true},
		"within their markers":     {beginO + theirHost + replacedKey + endO, beginO + theirHost + ours + endO, true},
		"theirs after a BEGIN":     {end + removedHost + begin + theirHashed, ours + theirHashed, true},
		"theirs before a lone END": {theirHost + end, theirHost + ours, true},
	} {
		if got, report := splice(t, c.old, b); got != c.want || (len(report.Damage) > 0) != c.damaged {
			t.Errorf("%s: damage %q, got\n%s\nwant\n%s", name, report.Damage, got, c.want)
		}
	}
}

// TestG8DisorderedKnownHosts: whatever order the lines have, the cluster's old lines go, and all others
// stay in their order. That also holds when the block is removed.
func TestG8DisorderedKnownHosts(t *testing.T) {
	blocks := []Block{makeHostBlock(t), makeHostBlock(t, host("a.example", 22, "192.0.2.1"))}
	ours := []string{begin, replacedKey, formerName, removedHost, end}
	rapid.Check(t, func(t *rapid.T) {
		b := rapid.SampledFrom(blocks).Draw(t, "block")
		theirs := rapid.SampledFrom([][]string{nil, {theirHashed}, {beginO, theirHashed, endO}}).Draw(t, "other cluster")
		lines := disorder(t, slices.Concat(ours, theirs, hostNearMisses, hostLines, []string{"\n"}))
		old := strings.Join(lines, "")
		out, _, err := Splice([]byte(old), b)
		if again, _, _ := Splice(out, b); err != nil || string(again) != string(out) {
			t.Fatalf("%v; first\n%s\nthen\n%s", err, out, again)
		}

		// Between intact markers, a line of Rolekey's form is the cluster's whatever node it names.
		within := strings.Count(old, begin) == 1 && strings.Count(old, end) == 1 &&
			strings.Contains(old[strings.Index(old, begin):max(strings.Index(old, begin), strings.Index(old, end))], theirHashed)
		isUndecided := func(l string) bool { return within && l == theirHashed }

		got := slices.Collect(strings.Lines(strings.Replace(string(out), string(b.Bytes()), "", 1)))
		want := slices.DeleteFunc(lines, func(l string) bool { return slices.Contains(ours, l) || isUndecided(l) })
		if !slices.Equal(slices.DeleteFunc(got, isUndecided), want) {
			t.Fatalf("got\n%s\nfrom\n%s", out, old)
		}
	})
}

func TestListStrayNodes(t *testing.T) {
	b := makeHostBlock(t)
	for text, want := range map[string][]cluster.NodeID{
		replacedKey + strings.Join(hostNearMisses, ""): nil,
		begin + theirHost + end:                        nil,
		beginO + endO + theirHost:                      nil,
		begin + end + theirHost + theirHashed:          {theirNode},
	} {
		if got := b.ListStrayNodes([]byte(text)); !slices.Equal(got, want) {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}
