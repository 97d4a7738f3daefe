package noded

import (
	"strings"
	"testing"

	"rolekey/internal/probe"
)

func TestProbeNamesOlderMasterd(t *testing.T) {
	t.Parallel()
	_, h := founded(t) // its masterd lacks the route

	err := h.post(probe.Path, probe.Request{Node: h.member().id.Node.String()}, nil)
	if want := "masterd is too old"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
