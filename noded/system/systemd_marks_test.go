package system

import (
	"slices"
	"testing"
)

// After a flush from /run to /var, an entry can have a lower sequence number than an older one had.
func TestReadingStartsWithoutTheSequenceNumber(t *testing.T) {
	m := Mark{Cursor: "s=0f3a;i=d4;b=77c1;m=5f5e100;t=648;x=9e"}
	if got, want := m.formatStart(), []string{"--cursor=b=77c1;m=5f5e100;t=648;x=9e"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
