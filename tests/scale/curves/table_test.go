package main

import "testing"

// A table replaces the one before it, and touches nothing else of the page.
func TestTable(t *testing.T) {
	page := []byte("Text.\n\n.. table x\n\nold\n\n.. end of the table\n\nMore.\n")
	got, err := table{{"nodes", "time"}, {"4000", "1 s"}}.put(page, "x")
	want := "Text.\n\n.. table x\n\n===== ====\nnodes time\n===== ====\n4000  1 s\n===== ====\n\n.. end of the table\n\nMore.\n"
	if err != nil || string(got) != want {
		t.Errorf("%v\n%s", err, got)
	}
	if _, err := (table{{"a"}}).put(page, "y"); err == nil {
		t.Error("a page without a place for the table is taken")
	}
}
