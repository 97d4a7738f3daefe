package filewatch

import (
	"testing"

	"go.uber.org/zap"
)

func TestPopChanged(t *testing.T) {
	const file = "/root/.ssh/known_hosts"
	w := New(zap.NewNop())
	if !w.PopChanged(file) {
		t.Error("a file that was never asked about counts as unchanged")
	}
	for event, want := range map[string]bool{file: true, "/root": true, "": true, "/root/.ssh/authorized_keys": false, "/ro": false} {
		if w.reportChange(event); w.PopChanged(file) != want || w.PopChanged(file) {
			t.Errorf("after an event of %q: want %t, once", event, want)
		}
	}
}
