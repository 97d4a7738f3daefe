package auditlog

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"rolekey/internal/report/auditsearch"
	"rolekey/internal/safetext"
)

// Limits of the table of holders.
const (
	tableWidth     = 100
	maxColumnWidth = 28 // a longer cell shifts the rest of its own row, and does not widen the column
	maxExceptions  = 4  // the number of schedules that a row lists besides the usual one
)

// holderOrder lists the kinds of holders in the order of the table.
var holderOrder = []auditsearch.HolderKind{auditsearch.Person, auditsearch.Node, auditsearch.UnmanagedKey}

// accessTable formats the answers of the nodes as a table with one row for each holder.
type accessTable struct {
	day     time.Time
	nodes   []string // the nodes that have answered
	domain  string   // the suffix that the names of all these nodes share, such as ".example.com", or ""
	isWhole bool     // these nodes are all nodes of the cluster
}

// holderRow is a row of an accessTable.
type holderRow struct {
	cells [3]string // who, kind and nodes
	notes []string  // the times, and then all else that is to be said about the holder
}

func newAccessTable(answers []auditsearch.Access, day time.Time, isWhole bool) accessTable {
	t := accessTable{day: day, isWhole: isWhole}
	var domains []string
	for _, answer := range answers {
		node := string(answer.Node)
		short, _, _ := strings.Cut(node, ".")
		t.nodes = append(t.nodes, node)
		domains = append(domains, node[len(short):])
	}

	if domains = slices.Compact(domains); len(domains) == 1 {
		t.domain = domains[0]
	}
	return t
}

// makeRows sorts the holders by their kinds and names, and returns their rows.
func (t accessTable) makeRows(holders []*holder) (rows []holderRow) {
	names := map[*holder][]string{}
	uses := map[string]int{}
	for _, h := range holders {
		names[h] = h.listNames()
		uses[names[h][0]]++
	}

	rank := func(h *holder) int { return slices.Index(holderOrder, h.kind) }
	slices.SortFunc(holders, func(a, b *holder) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(names[a][0], names[b][0]), cmp.Compare(a.id, b.id))
	})

	for _, h := range holders {
		name, aliases := names[h][0], names[h][1:]
		nodes, nodesNote := t.summarizeNodes(h.listNodes())
		notes := slices.Concat(t.describeTimes(h), []string{nodesNote}, h.listRestrictions())

		if len(aliases) > 0 {
			notes = append(notes, "also "+safetext.JoinNames(aliases, maxListed))
		}
		if h.kind == auditsearch.UnmanagedKey && uses[name] > 1 {
			notes = append(notes, h.id) // only the fingerprint tells such keys apart
		}

		notes = slices.DeleteFunc(notes, func(note string) bool { return note == "" })
		rows = append(rows, holderRow{[3]string{name, h.nameKind(), nodes}, notes})
	}
	return rows
}

// summarizeNodes returns the cell that describes some of t.nodes. If their names do not fit, the cell has their
// number, and the note names them.
func (t accessTable) summarizeNodes(nodes []string) (cell, note string) {
	text := t.describeNodes(nodes)
	if len(text) <= maxColumnWidth || len(nodes) == 1 {
		return text, ""
	}
	return fmt.Sprintf("%d nodes", len(nodes)), "on " + text
}

// describeNodes names some of t.nodes. It names the other nodes instead if those are fewer.
func (t accessTable) describeNodes(nodes []string) string {
	all := fmt.Sprintf("all %d searched", len(t.nodes))
	if t.isWhole {
		all = "all nodes"
	}

	others := slices.DeleteFunc(slices.Clone(t.nodes), func(name string) bool { return slices.Contains(nodes, name) })
	switch {
	case len(others) == 0 && (t.isWhole || len(nodes) > maxListed):
		return all
	case len(nodes) <= max(maxListed, len(others)):
		return t.joinNames(nodes)
	}
	return all + " but " + t.joinNames(others)
}

// joinNames lists nodes by their names without t.domain.
func (t accessTable) joinNames(nodes []string) string {
	short := make([]string, len(nodes))
	for i, node := range nodes {
		short[i] = strings.TrimSuffix(node, t.domain)
	}
	return strings.Join(short, ", ")
}

// describeTimes returns notes that say when h could log in, and name the nodes on which the times differ, as in
// "19:59-20:02 (node4: 19:59-20:04)". Each further exception has a note of its own, so that no line ends within it.
func (t accessTable) describeTimes(h *holder) []string {
	groups := groupBySchedule(h, t.day)
	usual, others := groups[0].union.String(), groups[1:]
	if len(others) == 0 {
		return []string{usual}
	}

	var exceptions []string
	for _, g := range others[:min(len(others), maxExceptions)] {
		exceptions = append(exceptions, t.joinNames(g.nodes)+": "+g.union.String())
	}
	if len(others) > maxExceptions {
		exceptions = append(exceptions, t.summarizeGroups(others[maxExceptions:]))
	}

	exceptions[0] = usual + " (" + exceptions[0]
	exceptions[len(exceptions)-1] += ")"
	return exceptions
}

// summarizeGroups describes groups for which a row has no room, by the times at which any of their nodes gave access.
func (t accessTable) summarizeGroups(groups []nodeGroup) string {
	var nodes []string
	var spans []span
	for _, g := range groups {
		nodes = append(nodes, g.nodes...)
		spans = append(spans, g.union...)
		if len(g.union) == 0 {
			spans = append(spans, span{0, dayLength})
		}
	}

	names := fmt.Sprintf("%d other nodes", len(nodes))
	if len(nodes) <= maxListed {
		names = t.joinNames(nodes)
	}
	return fmt.Sprintf("%s: at most %s", names, uniteSpans(spans))
}

// writeRows prints the rows below their titles, and escapes them. Notes that do not fit continue on indented lines.
func writeRows(out io.Writer, rows []holderRow) error {
	rows = slices.Insert(rows, 0, holderRow{[3]string{"Who", "Kind", "Nodes"}, []string{"When (UTC)"}})
	var widths [3]int
	for _, r := range rows {
		for i, cell := range r.cells {
			if width := utf8.RuneCountInString(safetext.Line(cell)); width <= maxColumnWidth {
				widths[i] = max(widths[i], width)
			}
		}
	}

	// The indentation leaves room for a fingerprint.
	indent := min(widths[0]+widths[1]+widths[2]+len(widths)*len("  "), tableWidth/2)
	var text strings.Builder
	for _, r := range rows {
		var start string
		for i, cell := range r.cells {
			start += fmt.Sprintf("%-*s  ", widths[i], safetext.Line(cell))
		}
		text.WriteString(wrapNotes(start, r.notes, indent))
	}

	if _, err := io.WriteString(out, text.String()); err != nil {
		return fmt.Errorf("print table: %w", err)
	}
	return nil
}

// wrapNotes returns start and the escaped notes as lines of about tableWidth columns. It breaks a note only if the note
// is too long for a line of its own, and never before the first word.
func wrapNotes(start string, notes []string, indent int) string {
	var pieces []string
	for i, note := range notes {
		note = safetext.Line(note)
		if i < len(notes)-1 {
			note += ";"
		}

		room := tableWidth - indent
		if i == 0 {
			room = tableWidth - utf8.RuneCountInString(start)
		}
		if utf8.RuneCountInString(note) <= room {
			pieces = append(pieces, note)
		} else {
			pieces = append(pieces, strings.Fields(note)...)
		}
	}

	var text strings.Builder
	line := start + pieces[0]
	for _, piece := range pieces[1:] {
		if utf8.RuneCountInString(line+" "+piece) <= tableWidth {
			line += " " + piece
			continue
		}
		text.WriteString(line + "\n")
		line = strings.Repeat(" ", indent) + piece
	}
	return text.String() + line + "\n"
}
