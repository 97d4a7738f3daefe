package client

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// openPseudoTerminal returns the two ends of a new pseudo terminal. What a program writes to theirs can
// be read unchanged from ours. Closing ours interrupts such a read.
func openPseudoTerminal() (ours, theirs *os.File, err error) {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}

	number, errNumber := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	errUnlock := unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	_, errRaw := term.MakeRaw(fd)
	if err = errors.Join(errNumber, errUnlock, errRaw); err == nil {
		theirs, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		return nil, nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "/dev/ptmx"), theirs, nil
}
