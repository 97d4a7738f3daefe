package sshkeys

import "errors"

// The client for macOS uses this package's formats. The checks that precede a change of a key file
// need Linux, so they fail here.
var errNeedsLinux = errors.New("key files can be managed only on Linux")

type writers struct{}

func (File) watchWriters(state) *writers { return &writers{} }

func (*writers) begin() error { return errNeedsLinux }

func (*writers) check() error { return errNeedsLinux }

func (*writers) end() {}

// ExplainLinks gives every file a reason why it must not be replaced.
func (File) ExplainLinks() string { return errNeedsLinux.Error() }

// BlockingAttribute returns "", because macOS has no chattr(1).
func BlockingAttribute(string) string { return "" }
