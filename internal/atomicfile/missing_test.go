package atomicfile

import (
	"path/filepath"
	"syscall"
	"testing"
)

func TestReadOnlyMountHidesNoFile(t *testing.T) {
	present := t.TempDir()
	missing := filepath.Join(present, "missing")
	for _, tc := range []struct {
		path string
		err  error
		want bool
	}{
		{missing, syscall.ENOENT, true},
		{missing, syscall.EROFS, true},
		{missing, syscall.EIO, false},
		{present, syscall.EROFS, false},
	} {
		if got := wasMissing(tc.path, tc.err); got != tc.want {
			t.Errorf("%s with %v: got %t, want %t", tc.path, tc.err, got, tc.want)
		}
	}
}
