package textform

import "testing"

func TestWhatAnOlderReleaseLacks(t *testing.T) {
	if !IsUnknownPath("Not Found") || IsUnknownPath("There is no administrator eve") {
		t.Error("a missing path is not told from a missing object")
	}
	if said := `rolekey: unknown command "relay"`; !IsUnknownCommand(said, "relay") || IsUnknownCommand(said, "node") {
		t.Error("a missing command is not recognized by its name")
	}
}
