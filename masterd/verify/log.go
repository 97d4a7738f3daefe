package verify

import (
	"fmt"
	"strings"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/masterd/state"
)

// maxRepeats is the maximum number of lines with the same cause in the default, human-readable report.
const maxRepeats = 10

// admitLine counts a line with the given cause, and reports whether it should be written. Lines beyond
// maxRepeats are suppressed unless an option requests full output.
func (c *check) admitLine(cause string) bool {
	if c.repeats == nil {
		c.repeats = map[string]int{}
	}
	c.repeats[cause]++
	return c.repeats[cause] <= maxRepeats || c.opts.ErrorCodes || c.opts.Verbose || c.opts.Remedies
}

// writeLine writes one line of the report. It first flushes the most recent finding, if that has not
// been written yet.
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

	c.protectLastCopy(f)
	if !c.admitLine(fmt.Sprint(f.Stored.Severity, f.Stored.Code, f.Stored.Text)) {
		c.unwritten = append(c.unwritten, f.Stored)
		return
	}

	c.out(replaceUnprintable(f.Row.FormatLine(c.opts.ErrorCodes)))
	if c.opts.Verbose || c.opts.Remedies {
		c.out(textform.VerifyRemedyPrefix + f.Row.Remedy)
	}
}

// writeRepeats summarizes the findings that were suppressed as repetitions, with one line per cause.
func (c *check) writeRepeats() {
	c.writePending()
	for _, f := range c.unwritten.GroupByCause() {
		// Keep only the node names, because not every reader of the job log is allowed to see people's
		// names.
		f.Subjects = finding.About(finding.KindNode, f.ListNames(finding.KindNode)...)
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

// writeRemark writes a notice line that explains other lines of the log. Unlike reportNotice, it does
// not store the notice in the Report.
func (c *check) writeRemark(text string) { c.writeLine(textform.VerifyNoticePrefix + text) }

// reportNotice writes an informational message and stores it in the Report. The optional parameter
// people holds the names of the administrators whom the message mentions.
func (c *check) reportNotice(text string, people ...string) {
	f := makeNotice(strings.TrimSuffix(text, "."))
	f.People = people
	c.notices = append(c.notices, f)
	c.writeRemark(text)
}

// reportNodeNotice adds an informational message about n. Notices with the same text are grouped across
// nodes, so anything specific to n belongs in detail.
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
