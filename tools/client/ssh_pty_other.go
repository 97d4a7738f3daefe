//go:build !linux

package client

import (
	"errors"
	"os"
)

// openPseudoTerminal is implemented only for Linux.
func openPseudoTerminal() (ours, theirs *os.File, err error) { return nil, nil, errors.ErrUnsupported }
