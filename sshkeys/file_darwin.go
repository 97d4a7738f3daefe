package sshkeys

import "errors"

// errNeedsLinux is returned on macOS by the checks that precede any change to a key file, since they
// require Linux. The package builds on macOS because the command-line client uses its formats.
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
