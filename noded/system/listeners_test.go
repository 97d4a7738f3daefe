package system

import (
	"net"
	"os"
	"slices"
	"testing"
)

// TestListenersBothWays: sock_diag describes a socket that listens as proc(5) does, and Listeners
// needs no file of TCP then.
func TestListenersBothWays(t *testing.T) {
	if _, err := diagListeners(); err != nil {
		t.Skipf("no sock_diag here: %v", err)
	}
	for _, at := range []string{"127.0.0.1:0", "[::1]:0"} {
		l, err := net.Listen("tcp", at)
		if err != nil {
			t.Logf("%s: %v", at, err) // no IPv6 here
			continue
		}
		t.Cleanup(func() { l.Close() })
		local := l.Addr().(*net.TCPAddr).AddrPort()
		find := func(list []Listener, err error) Listener {
			i := slices.IndexFunc(list, func(s Listener) bool { return s.Local == local })
			if err != nil || i < 0 {
				t.Fatalf("%s is not listed; error: %v", local, err)
			}
			return list[i]
		}
		read, asked := find(Proc.readListenerFiles("tcp", "tcp6")), find(ProcDir(t.TempDir()).Listeners())
		if read != asked || !asked.Listens || asked.UID != uint32(os.Geteuid()) {
			t.Errorf("/proc lists %+v, sock_diag %+v", read, asked)
		}
	}
}
