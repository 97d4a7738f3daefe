package core

import (
	"bytes"
	"time"
)

// Limits for the programs that commands start.
const (
	MaxOutput   = 1 << 20         // the longest output that is kept from one program
	ProcessWait = 2 * time.Second // how long to wait for a program that is expected to exit
)

// LimitedBuffer keeps the first MaxOutput bytes written to it. It has no lock: os/exec may write both
// output streams of a command to it, but does not do so concurrently.
type LimitedBuffer struct {
	Kept bytes.Buffer
	More bool
}

// Write implements io.Writer. It never fails, so that the command can continue.
func (h *LimitedBuffer) Write(p []byte) (int, error) {
	n := min(len(p), MaxOutput-h.Kept.Len())
	h.Kept.Write(p[:n])
	h.More = h.More || n < len(p)
	return len(p), nil
}
