package main

import (
	"bytes"
	"fmt"
	"strings"
)

// table is a simple table of reStructuredText. The first row has the names of the columns.
type table [][]string

func (t table) String() string {
	widths := make([]int, len(t[0]))
	for _, row := range t {
		for i, cell := range row {
			widths[i] = max(widths[i], len(cell))
		}
	}

	var b strings.Builder
	line := func(cell func(i int) string) {
		var text strings.Builder
		for i, w := range widths {
			fmt.Fprintf(&text, "%-*s ", w, cell(i))
		}
		b.WriteString(strings.TrimRight(text.String(), " ") + "\n")
	}
	rule := func(i int) string { return strings.Repeat("=", widths[i]) }

	line(rule)
	for n, row := range t {
		line(func(i int) string { return row[i] })
		if n == 0 {
			line(rule)
		}
	}
	line(rule)
	return b.String()
}

// put inserts the table t into the given page, and returns the result. The table replaces the text
// between the markers ".. table NAME" and ".. end of the table".
func (t table) put(page []byte, name string) ([]byte, error) {
	begin, end := []byte(".. table "+name+"\n\n"), []byte("\n.. end of the table\n")
	before, rest, ok := bytes.Cut(page, begin)
	_, after, also := bytes.Cut(rest, end)
	if !ok || !also {
		return nil, fmt.Errorf("the page has no place for table %q", name)
	}
	return bytes.Join([][]byte{before, begin, []byte(t.String()), end, after}, nil), nil
}

// tables returns the tables for the README, keyed by the names in their ".. table NAME" markers.
func (r *results) tables() map[string]table {
	return map[string]table{
		"spread": r.listPropagation(), "traffic": r.traffic(), "room": r.listSizes(), "removals": r.listRemovals(),
		"renewals": r.listRenewals(), "delays": r.listDelays(), "gossip": r.listGossip(),
	}
}

// listPropagation returns the table of how long a revocation takes to reach the last node. It has a row for each
// cluster size and rate of packet loss, and a column for each delivery method.
func (r *results) listPropagation() table {
	t := table{{"nodes", "lost packets", "push", "gossip", "both"}}
	columns := map[string]int{"push": 2, "gossip": 3, "both": 4}
	rows := map[string][]string{}

	for _, v := range r.Revocations {
		nodes, loss := fmt.Sprint(v.Nodes), fmt.Sprintf("%.0f %%", 100*v.Loss)
		row := rows[nodes+loss]
		if row == nil {
			row = []string{nodes, loss, "not measured", "not measured", "not measured"}
			rows[nodes+loss], t = row, append(t, row)
		}
		row[columns[v.Way]] = seconds(v.Last)
	}

	return t
}

func (r *results) traffic() table {
	t := table{{"nodes", "packets", "bytes", "master sends", "processor", "until all have the roster"}}
	for _, v := range r.Revocations {
		if v.Way == "push" && v.Loss == 0 {
			t = append(t, []string{
				fmt.Sprint(v.Nodes), fmt.Sprintf("%.0f", v.Packets), fmt.Sprintf("%.0f KB", v.Bytes/1e3),
				fmt.Sprintf("%.1f MB", v.MasterBytes/1e6), fmt.Sprintf("%.2f s", v.Processor), seconds(v.Job),
			})
		}
	}
	return t
}

func (r *results) listGossip() table {
	formatRate := func(packets, bytes float64) string {
		return fmt.Sprintf("%.1f packets, %.1f KB", packets, bytes/1e3)
	}

	t := table{{"nodes", "a second at rest", "a second after a new key", "demotion after a new key"}}
	for _, g := range r.Gossip {
		t = append(t, []string{
			fmt.Sprint(g.Nodes),
			formatRate(g.RestPackets, g.RestBytes),
			formatRate(g.NewKeyPackets, g.NewKeyBytes),
			seconds(g.NewKeyLast),
		})
	}
	return t
}

func (r *results) listSizes() table {
	t := table{{"nodes", "map", "roster", "state", "memory", "list", "verify"}}
	for _, s := range r.Sizes {
		t = append(t, []string{
			fmt.Sprint(s.Nodes), fmt.Sprintf("%.1f KB", s.Map/1e3), fmt.Sprintf("%.0f KB", s.Roster/1e3), fmt.Sprintf("%.1f MB", s.State/1e6),
			fmt.Sprintf("%.0f MB", s.Memory/1e6), seconds(s.List), fmt.Sprintf("%.1f s", s.Verify),
		})
	}
	return t
}

func (r *results) listRemovals() table {
	t := table{{"nodes", "lost packets", "map", "last node refuses", "master sends", "processor"}}
	for _, v := range r.Removals {
		t = append(t, []string{
			fmt.Sprint(v.Nodes), fmt.Sprintf("%.0f %%", 100*v.Loss), fmt.Sprintf("%.0f KB", v.Map/1e3), seconds(v.Last),
			fmt.Sprintf("%.0f MB", v.MasterBytes/1e6), fmt.Sprintf("%.2f s", v.Processor),
		})
	}
	return t
}

func (r *results) listRenewals() table {
	t := table{{"nodes", "time", "maps", "master sends", "processor"}}
	for _, v := range r.Renewals {
		t = append(t, []string{fmt.Sprint(v.Nodes), seconds(v.Job), fmt.Sprint(v.Maps), fmt.Sprintf("%.0f MB", v.MasterBytes/1e6), fmt.Sprintf("%.1f s", v.Processor)})
	}
	return t
}

func (r *results) listDelays() table {
	t := table{{"nodes", "revoked", "phase", "without a renewal", "during it"}}
	for _, v := range r.Renewals {
		for _, d := range v.Delays {
			t = append(t, []string{fmt.Sprint(v.Nodes), d.Revoked, d.Phase, seconds(d.Alone), seconds(d.During)})
		}
	}
	return t
}

// seconds formats s seconds as a human-readable duration.
func seconds(s float64) string {
	if s < 0.1 {
		return fmt.Sprintf("%.0f ms", 1000*s)
	}
	return fmt.Sprintf("%.2f s", s)
}
