package statuspage

import (
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/chromedp/cdproto/accessibility"
	"github.com/chromedp/chromedp"
)

// TestPhoneAndScreenReader: on a narrow phone, nothing is cut off and no name is broken. A screen
// reader finds the verdict among the headings, and each table by its name.
func TestPhoneAndScreenReader(t *testing.T) {
	s := serve(t, 5)
	if err := os.WriteFile(s.AuditLog, []byte(`{"time":"2026-01-01T00:00:00Z","act":"backup","outcome":"ok","actor":"amy"}`+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	b := open(t)
	b.do(chromedp.EmulateViewport(360, 800), chromedp.Navigate(s.url))
	b.until("the nodes are shown", `document.querySelectorAll("#node-rows tr").length === 5`)
	b.shot("phone-360")
	if width := ask[int](b, `document.documentElement.scrollWidth`); width > 360 {
		t.Errorf("the page is %d pixels wide", width)
	}
	if broken := ask[int](b, `[...document.querySelectorAll("#node-rows th")].filter((e) => e.offsetHeight > 30).length`); broken > 0 {
		t.Errorf("%d names of nodes are broken", broken)
	}
	headings, tables := b.heard("heading"), b.heard("table")
	if want := b.text("#headline"); !slices.Contains(headings, want) {
		t.Errorf("the headings are %q, without %q", headings, want)
	}
	if len(tables) < 2 || slices.Contains(tables, "") {
		t.Errorf("the names of the tables are %q", tables)
	}
	if cells := b.heard("columnheader"); !slices.Contains(cells, "Role") {
		t.Errorf("the heads of columns are %q", cells)
	}
}

// heard returns the names of all elements that have a role for a screen reader.
func (b *browser) heard(role string) (names []string) {
	b.t.Helper()
	tree, err := chromedp.Call(b.ctx, accessibility.GetFullAXTree, accessibility.GetFullAXTreeParams{})
	if err != nil {
		b.t.Fatal(err)
	}
	for _, n := range tree.Nodes {
		if !n.Ignored && string(n.Role.Value) == `"`+role+`"` {
			var name string
			if err := json.Unmarshal(n.Name.Value, &name); err != nil {
				b.t.Fatal(err)
			}
			names = append(names, name)
		}
	}
	return names
}
