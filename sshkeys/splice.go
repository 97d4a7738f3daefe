package sshkeys

import (
	"bytes"
	"fmt"

	"rolekey/cluster"
)

// MaxFile is the largest size of a file that Splice reads. A larger one is an
// error, because Splice must read the whole file to keep all of it.
const MaxFile = 16 << 20

// Report says what Splice found and what File.Apply did.
type Report struct {
	// Changed is true if the new content differs from the old one.
	Changed bool
	// Damage has a message for each irregularity of the block, such as a BEGIN without END.
	Damage []string
	// Kept counts foreign lines that stood between our markers.
	Kept int
	// Foreign are lines that Rolekey did not write and that hold a key of the
	// block, a former key, or a key with our comment. They are never changed.
	Foreign []Foreign
	// Repaired has a message for each owner or mode that was corrected. Unsafe has one for
	// each that sshd may refuse and that Rolekey must not change.
	Repaired, Unsafe []string
	// Disabled and InPlace count the lines that were changed in place, because the
	// file could not be replaced: revoked lines that are comments, and lines that
	// were written.
	Disabled, InPlace int
}

// Foreign is a line that Rolekey did not write and that holds a cluster key.
type Foreign struct {
	Line    int // in the new content, from 1
	Key     cluster.SSHKey
	Current bool // the key is authorized by the block too; otherwise it should open nothing
}

// Splice returns old with this cluster's block replaced by b, or removed if b
// is empty. Foreign bytes are kept exactly and in order; see the package
// comment for the rule. Splicing the same block again changes nothing.
func Splice(old []byte, b Block) ([]byte, Report, error) {
	if b.cluster.IsZero() {
		return nil, Report{}, fmt.Errorf("splice key block: no cluster id")
	}
	if len(old) > MaxFile {
		return nil, Report{}, fmt.Errorf("splice key block: the file has more than %d bytes", MaxFile)
	}
	lines, drop, report := b.owner().claimFile(old, b.file)
	var taken []string
	for i, l := range lines {
		if drop[i] && l.key != "" {
			taken = append(taken, l.key)
		}
	}
	block := b.Bytes()
	out := make([]byte, 0, len(old)+len(block))
	at := findBlockStart(drop)
	out = append(appendKept(out, lines[:at], drop[:at]), block...)
	out = appendKept(out, lines[at:], drop[at:])
	report.Changed = !bytes.Equal(old, out)
	report.Foreign = findForeign(out, b, taken)
	return out, report, nil
}

// findBlockStart returns the index of the first dropped line, or 0 if there is none.
func findBlockStart(drop []bool) int {
	for i, d := range drop {
		if d {
			return i
		}
	}
	return 0
}

func appendKept(out []byte, lines []line, drop []bool) []byte {
	for i, l := range lines {
		if !drop[i] {
			out = append(out, l.bytes...)
		}
	}
	return out
}

// claimer reads the lines in order and decides by the markers which ones belong to this cluster.
// The package comment has the rule.
type claimer struct {
	lines  []line
	drop   []bool // for each line: it is ours, so the new block replaces it
	report Report

	ours   bool         // the current line is after our BEGIN and before its END
	begins int          // how many of our BEGINs were read
	other  cluster.UUID // the other cluster whose block the current line is in, or zero
	outer  cluster.UUID // the other cluster whose block ours is nested in
}

func claim(lines []line) ([]bool, Report) {
	c := claimer{lines: lines, drop: make([]bool, len(lines))}
	for i, l := range lines {
		c.readLine(i, l)
	}
	if last := len(lines) - 1; c.ours {
		c.reportDamage(last, "BEGIN without END before it")
		if lines[last].kind == cutLine && c.other.IsZero() {
			c.drop[last] = true
			c.report.Kept--
		}
	}
	return c.drop, c.report
}

func (c *claimer) reportDamage(i int, what string) {
	c.report.Damage = append(c.report.Damage, fmt.Sprintf("line %d: %s", i+1, what))
}

func (c *claimer) readLine(i int, l line) {
	switch l.kind {
	case beginOurs:
		c.readBegin(i)
	case endOurs:
		c.readEnd(i)
	case beginOther:
		c.other = l.id
	case endOther:
		if c.other == l.id {
			c.other = cluster.UUID{}
		}
	case keyLine:
		c.drop[i] = c.ours && c.other.IsZero()
	}
	if c.ours && !c.drop[i] {
		c.report.Kept++
	}
}

func (c *claimer) readBegin(i int) {
	c.begins++
	if c.ours {
		c.reportDamage(i, "BEGIN after a BEGIN without END")
	} else if c.begins > 1 {
		c.reportDamage(i, "a second block")
	}
	c.drop[i] = true
	c.ours = true
	switch {
	case c.other.IsZero():
	case c.overlaps(i):
		c.reportDamage(i, "the block overlaps the one of cluster "+c.other.String())
	default:
		c.outer, c.other = c.other, cluster.UUID{}
	}
}

// overlaps reports whether the open block of another cluster ends between our
// BEGIN at i and our END: then both could claim what lies before that end.
func (c *claimer) overlaps(i int) bool {
	for _, l := range c.lines[i+1:] {
		if l.kind == endOurs {
			return false
		}
		if l.kind == endOther && l.id == c.other {
			return true
		}
	}
	return false
}

func (c *claimer) readEnd(i int) {
	if !c.ours {
		c.reportDamage(i, "END without BEGIN")
		c.claimRun(i)
	}
	if c.other.IsZero() {
		c.other = c.outer
	}
	c.drop[i] = true
	c.ours = false
	c.outer = cluster.UUID{}
}

// claimRun claims the key lines directly before an END without BEGIN.
func (c *claimer) claimRun(end int) {
	if !c.other.IsZero() {
		return
	}
	for i := end - 1; i >= 0 && c.lines[i].kind == keyLine; i-- {
		c.drop[i] = true
	}
}
