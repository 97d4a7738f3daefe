package verify

import (
	"fmt"
	"strings"

	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/masterd/state"
)

// maxRepeats is the number of lines that one cause gets in a report for people.
const maxRepeats = 10

// admitLine counts a line about a cause, and reports whether the log gets it.
func (c *check) admitLine(cause string) bool {
	if c.repeats == nil {
		c.repeats = map[string]int{}
	}
	c.repeats[cause]++
	return c.repeats[cause] <= maxRepeats || c.opts.ErrorCodes || c.opts.Verbose || c.opts.Remedies
}

// writeLine writes a line of the report, after those of the last finding.
func (c *check) writeLine(text string) {
	c.writePending()
	c.out(replaceUnprintable(text))
}

func (c *check) writePending() {
	f := c.pending
	c.pending = nil
	if f == nil {
		return
	}
	if !c.admitLine(fmt.Sprint(f.typed.Severity, f.typed.Code, f.typed.Text)) {
		c.unwritten = append(c.unwritten, *f.typed)
		return
	}
	c.out(replaceUnprintable(f.makeRow().FormatLine(c.opts.ErrorCodes)))
	if c.opts.Verbose || c.opts.Remedies {
		c.out(RemedyMark + f.Remedy)
	}
}

// writeRepeats writes one line for each cause that has more findings than lines.
func (c *check) writeRepeats() {
	c.writePending()
	for _, f := range c.unwritten.GroupByCause() {
		f.Subjects = finding.About(finding.KindNode, f.ListNames(finding.KindNode)...) // readers of the log may not see people
		row := textform.VerifyRow{Level: textform.VerifyError, Object: "cluster", Text: "more of the same, which --verbose lists: " + f.Summarize()}
		if f.Severity == finding.Warning {
			row.Level = textform.VerifyWarning
		}
		if f.Severity == finding.OK {
			row.Level = textform.VerifyNotice
		}
		c.writeLine(row.FormatLine(false))
	}
}

func (c *check) writeSection(format string, args ...any) {
	c.writeLine(textform.VerifySectionPrefix + fmt.Sprintf(format, args...))
}

// writeRemark writes a notice that only explains other lines of the log.
func (c *check) writeRemark(text string) { c.writeLine(textform.VerifyNoticePrefix + text) }

// reportNotice records something that is no fault, and the people whom it names.
func (c *check) reportNotice(text string, people ...string) {
	f := makeNotice(strings.TrimSuffix(text, "."))
	f.People = people
	c.notices = append(c.notices, f)
	c.writeRemark(text)
}

// reportNodeNotice records a notice that many nodes may share.
func (c *check) reportNodeNotice(n *state.Node, text, detail string) {
	c.counts["NOTICE node "+string(n.Name)]++
	if c.counts["NOTICE node "+string(n.Name)] > maxFindings {
		return
	}
	f := makeNotice(text)
	f.Subjects = finding.AboutNode(n.Name, sanitizeText(detail))
	c.notices = append(c.notices, f)
	if c.admitLine(text) {
		c.writeRemark(fmt.Sprintf("node %s %s: %s.", n.Name, text, sanitizeText(detail)))
	} else {
		c.unwritten = append(c.unwritten, f)
	}
}

func makeNotice(text string) finding.Finding {
	return finding.Finding{Code: textform.CodeVerifyNotice, Severity: finding.OK, Advisory: true, Text: sanitizeText(text)}
}
