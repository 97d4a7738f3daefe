package paths

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
)

// openDir always fails on macOS, so no socket is ever opened. The error wraps fs.ErrNotExist, as on a
// Linux machine without the daemons.
func openDir(string) (dirRef, error) {
	return dirRef{}, fmt.Errorf("the daemons run only on Linux: %w", fs.ErrNotExist)
}

// PeerUID always fails on macOS, so that no local process is trusted as one of Rolekey's daemons.
func PeerUID(net.Conn) (uint32, error) {
	return 0, fmt.Errorf("read peer credentials: %w", errors.ErrUnsupported)
}
