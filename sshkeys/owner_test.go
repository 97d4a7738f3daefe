package sshkeys

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"rolekey/cluster"
)

// personText returns the line that Rolekey writes for a person with fixedKey(n).
func personText(name string, n byte) string {
	return `expiry-time="20300102030405Z" ` + textOf(fixedKey(n), personPrefix+name) + "\n"
}

// withHistory returns the block of a cluster whose maps have listed the fixed keys 1, 2 and 4.
func withHistory(b Block) Block {
	b.Listed = func(k cluster.SSHKey) bool {
		return slices.ContainsFunc([]cluster.SSHKey{fixedKey(1), fixedKey(2), fixedKey(4)}, k.Equal)
	}
	return b
}

var (
	revokedBob = personText("bob", 4)
	theirEve   = personText("eve", 8) // of another cluster
)

func TestMovedLines(t *testing.T) {
	b := withHistory(block(t, entry(nodeA, fixedKey(1))))
	for name, c := range map[string]struct{ old, want string }{
		"sorted":                 {begin + end + revokedBob + lineA + ownB + foreignC, blockA + foreignC},
		"doubled by 0.2.0":       {blockA + revokedBob + lineA + foreignC, blockA + foreignC},
		"no markers":             {foreignC + revokedBob + "# a\n" + ownB, foreignC + blockA + "# a\n"},
		"reversed":               {foreignC + end + ownB + revokedBob + begin, foreignC + blockA},
		"no newline":             {blockA + strings.TrimSuffix(revokedBob, "\n"), blockA},
		"padded, with CRLF":      {strings.ReplaceAll(ownB, "\n", "   \r\n"), blockA},
		"local time":             {strings.Replace(revokedBob, `Z"`, `"`, 1), blockA},
		"two clusters, sorted":   {begin + beginO + end + endO + revokedBob + theirEve + lineA, blockA + beginO + endO + theirEve},
		"two clusters, reversed": {endO + theirEve + beginO + end + revokedBob + begin, endO + theirEve + beginO + blockA},
		"theirs after our BEGIN": {end + revokedBob + begin + endO + theirEve + beginO, blockA + endO + theirEve + beginO},
		"theirs before our END":  {theirEve + end + revokedBob + begin, theirEve + blockA},
		"their END is lost":      {beginO + theirEve + revokedBob, beginO + theirEve + blockA},
		"unlisted in our block":  {begin + theirEve + end, blockA},
	} {
		got, report := splice(t, c.old, b)
		if got != c.want || len(report.Damage) == 0 && name != "unlisted in our block" {
			t.Errorf("%s: damage %q, got\n%s\nwant\n%s", name, report.Damage, got, c.want)
		}
	}
}

// nearMisses are lines that differ in one way from one that would be Rolekey's outside its markers.
var nearMisses = []string{
	theirEve,
	`restrict,` + revokedBob,
	`command="id",` + revokedBob,
	" " + revokedBob,
	"#" + revokedBob,
	textOf(fixedKey(4), personPrefix+"bob") + "\n",
	strings.Replace(revokedBob, " rolekey:person:bob", "", 1),
	strings.Replace(revokedBob, "rolekey:person:bob", "bob@desk", 1),
	strings.Replace(revokedBob, ":bob", ":bob mine", 1),
	strings.Replace(revokedBob, "030405Z", "", 1),
	strings.Replace(revokedBob, " ", "\t", 1),
	strings.Replace(ownB, "192.0.2.2", "*.example.com", 1),
	strings.Replace(ownB, `from="192.0.2.2",`, "", 1),
}

func TestG8LinesLikeRolekeysStay(t *testing.T) {
	b := withHistory(block(t, entry(nodeA, fixedKey(1))))
	for _, text := range append([]string{beginO + revokedBob + endO}, nearMisses...) {
		if got, _ := splice(t, blockA+text, b); got != blockA+text {
			t.Errorf("%q: got\n%s", text, got)
		}
	}
}

// disorder changes the order and the number of lines as common programs do.
func disorder(t *rapid.T, lines []string) []string {
	for range rapid.IntRange(1, 3).Draw(t, "programs") {
		switch rapid.SampledFrom([]string{"sort -u", "tac", "shuf", "cat f f", "grep -v '^#'", "sed Nd"}).Draw(t, "program") {
		case "sort -u":
			lines = slices.Compact(slices.Sorted(slices.Values(lines)))
		case "tac":
			slices.Reverse(lines)
		case "shuf":
			lines = rapid.Permutation(lines).Draw(t, "order")
		case "cat f f":
			lines = slices.Concat(lines, lines)
		case "grep -v '^#'":
			lines = slices.DeleteFunc(lines, func(l string) bool { return l[0] == '#' })
		default:
			n := rapid.IntRange(0, len(lines)-1).Draw(t, "n")
			lines = slices.Delete(lines, n, n+1)
		}
	}
	return lines
}

// TestG8DisorderedFiles: whatever order the lines have, the revoked ones go, unless the markers of
// another cluster enclose them: then they are reported. All lines of others stay in their order.
func TestG8DisorderedFiles(t *testing.T) {
	b := withHistory(block(t, entry(nodeA, fixedKey(1))))
	ours := []string{begin, revokedBob, lineA, ownB, end}
	rapid.Check(t, func(t *rapid.T) {
		theirs := rapid.SampledFrom([][]string{nil, {theirEve}, {beginO, theirEve, endO}}).Draw(t, "other cluster")
		lines := disorder(t, slices.Concat(ours, theirs, []string{foreignC, "# note\r\n", `command="id",` + ownB, "\n"}))
		old := strings.Join(lines, "")
		out, _, err := Splice([]byte(old), b)
		if again, _, _ := Splice(out, b); err != nil || string(again) != string(out) {
			t.Fatalf("%v; first\n%s\nthen\n%s", err, out, again)
		}
		rest := slices.Collect(strings.Lines(strings.Replace(string(out), blockA, "", 1)))
		isOurs := func(l string) bool { return slices.Contains(ours, l) }
		enclosed := strings.Contains(old, beginO) && strings.Index(old, beginO) < strings.LastIndex(old, endO)
		if !enclosed && slices.ContainsFunc(rest, isOurs) {
			t.Fatalf("a line of ours stays:\n%s", out)
		}
		if slices.Contains(rest, revokedBob) && !slices.ContainsFunc(b.owner().ListForeignKeys(out, nil), func(k ForeignKey) bool { return k.Key.Equal(fixedKey(4)) }) {
			t.Fatalf("bob's line is not reported:\n%s", out)
		}
		// Between intact markers, a line of Rolekey's form is the cluster's whatever key it has.
		within := strings.Count(old, begin) == 1 && strings.Count(old, end) == 1 &&
			strings.Contains(old[strings.Index(old, begin):max(strings.Index(old, begin), strings.Index(old, end))], theirEve)
		skip := func(l string) bool { return isOurs(l) || within && l == theirEve }
		if got, want := slices.DeleteFunc(rest, skip), slices.DeleteFunc(lines, skip); !slices.Equal(got, want) {
			t.Fatalf("lines of others: got\n%s\nfrom\n%s", out, old)
		}
	})
}

// FuzzMovedLines: splicing is stable, keeps each line that is not of Rolekey's kind, and leaves no key
// that is neither in the block nor reported.
func FuzzMovedLines(f *testing.F) {
	f.Add(begin + beginO + end + endO + revokedBob + theirEve + lineA + foreignC)
	f.Add(end + ownB + begin + strings.Join(nearMisses, ""))
	b := withHistory(block(f, entry(nodeA, fixedKey(1))))
	f.Fuzz(func(t *testing.T, old string) {
		out, _ := splice(t, old, b)
		if again, _ := splice(t, out, b); again != out {
			t.Fatalf("first\n%q\nthen\n%q", out, again)
		}
		rest := strings.Replace(out, blockA, "", 1)
		for l := range strings.Lines(old) {
			if !strings.Contains(strings.ToLower(l), "rolekey") && !strings.Contains(l, "expiry-time") {
				var found bool
				if _, rest, found = strings.Cut(rest, l); !found {
					t.Fatalf("%q is lost in %q", l, out)
				}
			}
		}
		if own := b.owner().ListOwnKeys([]byte(out)); len(own) != 1 || !own[0].Key.Equal(fixedKey(1)) {
			t.Fatalf("own keys %v in %q", own, out)
		}
	})
}

// TestMovedLinesOnAFullDisk: a revoked line outside the markers is disabled in place.
func TestMovedLinesOnAFullDisk(t *testing.T) {
	b := withHistory(block(t, entry(nodeA, fixedKey(1))))
	patches, _ := planPatches([]byte(begin+end+revokedBob+theirEve+lineA), b)
	if len(patches) != 1 || !patches[0].revoked || patches[0].was+"\n" != revokedBob {
		t.Errorf("%+v", patches)
	}
}
