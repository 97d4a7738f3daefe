package rpc

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"testing"
)

// TestCloseFreesThePort: a child that is being started has a copy of every socket until it has
// executed its program. That copy does not keep the next listener from the port.
func TestCloseFreesThePort(t *testing.T) {
	// No other test has this address, so none takes the port meanwhile.
	first, err := Listen(t.Context(), []netip.AddrPort{netip.MustParseAddrPort("127.78.0.1:0")})
	if err != nil {
		t.Fatal(err)
	}
	l := first[0]
	inherited, err := l.(interface{ File() (*os.File, error) }).File()
	if err != nil {
		t.Fatal(err)
	}
	defer inherited.Close()
	accepted := make(chan error, 1)
	go func() { _, err := l.Accept(); accepted <- err }()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-accepted; !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept ends with %v", err)
	}
	next, err := Listen(t.Context(), []netip.AddrPort{l.Addr().(*net.TCPAddr).AddrPort()})
	if err != nil {
		t.Fatal(err)
	}
	if err := next[0].Close(); err != nil {
		t.Error(err)
	}
}
