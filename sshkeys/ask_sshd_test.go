package sshkeys

import (
	"strconv"
	"testing"
)

func TestProbeOutputIsBounded(t *testing.T) {
	out, _, err := run(t.Context(), "head", "-c", strconv.Itoa(2*probeOutput), "/dev/zero")
	if err != nil || len(out) != probeOutput {
		t.Errorf("got %d bytes and the error %v, want %d bytes", len(out), err, probeOutput)
	}
}
