package sshkeys

import (
	"bytes"
	"fmt"

	"rolekey/cluster"
)

// MaxFile is the maximum size in bytes of an authorized_keys or known_hosts file. A larger file is an
// error, because Splice must read all of it to preserve its other lines.
const MaxFile = 16 << 20

// Report says what Splice found and what File.Apply did.
type Report struct {
	// Changed is true if the new content differs from the old one.
	Changed bool

	// Damage has a message for each irregularity of the block, such as a BEGIN without END.
	// File.Apply sets it only if it has replaced the file.
	Damage []string

	// Kept is the number of lines that were found between this cluster's BEGIN and END markers but were
	// preserved because they are not the cluster's.
	Kept int

	// Foreign lists the lines outside the cluster's block that contain a current or former key of the
	// cluster, or a key with a "rolekey:" comment. They are reported but never changed.
	Foreign []Foreign

	// Repaired has a message for each file owner or mode that was corrected. Unsafe has a message for
	// each owner or mode that sshd may reject but that Rolekey must not or could not change.
	Repaired, Unsafe []string

	// Disabled and InPlace count the lines that were edited in place because the file could not be
	// replaced. Disabled counts the revoked lines that were disabled, and InPlace the lines that were
	// overwritten with new text.
	Disabled, InPlace int
}

// Foreign is an authorized_keys line that Rolekey did not write but that contains one of the cluster's
// keys.
type Foreign struct {
	Line    int // line number in the updated file, starting at 1
	Key     cluster.SSHKey
	Current bool // true if the cluster also authorizes the key; if false, the key should have no access
}

// Splice replaces the cluster's block in the given file content with b, and returns the new content. If
// b is empty, the block is removed. All other lines are preserved byte for byte and in order. The
// package comment explains which lines belong to the cluster. Splice is idempotent.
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

// findBlockStart returns the line index at which to insert the new block. drop[i] is true if line i is
// being replaced. The result is the index of the first such line, or 0 if there is none.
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

// claimer scans the lines of a key file in order, and uses the BEGIN and END markers to decide which
// lines belong to this cluster. The package comment gives the rules.
type claimer struct {
	lines  []line
	drop   []bool // true for each line that belongs to this cluster and is to be replaced
	report Report

	ours   bool         // true while between this cluster's BEGIN and END markers
	begins int          // number of this cluster's BEGIN markers seen so far
	other  cluster.UUID // other cluster whose block contains the current line, or zero
	outer  cluster.UUID // other cluster whose block encloses this cluster's block, or zero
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

// overlaps reports whether the block of cluster c.other ends inside this cluster's block, which begins
// at line i. If so, the lines in the overlap could belong to either cluster.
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

// claimRun handles an END marker without a matching BEGIN. The parameter end is the marker's line
// index. The consecutive Rolekey key lines directly above the marker are treated as this cluster's,
// unless the marker is inside another cluster's block.
func (c *claimer) claimRun(end int) {
	if !c.other.IsZero() {
		return
	}
	for i := end - 1; i >= 0 && c.lines[i].kind == keyLine; i-- {
		c.drop[i] = true
	}
}
