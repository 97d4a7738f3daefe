package sshkeys

import "errors"

// errNeedsLinux is returned on macOS for any attempt to change a key file, because the safety checks
// before such a change require Linux. The package must still build on macOS, since the command-line
// client uses the formats defined here.
var errNeedsLinux = errors.New("key files can be managed only on Linux")

type writers struct{}

func (File) watchWriters(state) *writers { return &writers{} }

func (*writers) begin() error { return errNeedsLinux }

func (*writers) check() error { return errNeedsLinux }

func (*writers) end() {}

// ExplainLinks returns the reason why the file must not be replaced. On macOS, the reason is always
// that managing key files requires Linux.
func (File) ExplainLinks() string { return errNeedsLinux.Error() }

// BlockingAttribute returns "", because macOS has no chattr(1).
func BlockingAttribute(string) string { return "" }
