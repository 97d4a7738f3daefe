package paths

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
)

// openDir fails as on any machine without daemons, so no socket is opened.
func openDir(string) (dirRef, error) {
	return dirRef{}, fmt.Errorf("the daemons run only on Linux: %w", fs.ErrNotExist)
}

// PeerUID fails, so no local process is trusted as a daemon.
func PeerUID(net.Conn) (uint32, error) {
	return 0, fmt.Errorf("read peer credentials: %w", errors.ErrUnsupported)
}
