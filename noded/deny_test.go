package noded

import (
	"testing"
	"time"

	"rolekey/rpc"
)

func TestMayBeDenied(t *testing.T) {
	d := rpc.Denial{Keys: []string{"bob"}, Since: time.Unix(1000, 0)}
	before, after := d.Since.Add(-time.Minute), d.Since.Add(time.Minute)
	for _, c := range []struct {
		connection rpc.SSHConnection
		want       bool
	}{
		{rpc.SSHConnection{Since: before, Key: "bob"}, true},
		{rpc.SSHConnection{Since: after, Key: "bob"}, true},
		{rpc.SSHConnection{Since: after, Possible: []string{"alice", "bob"}}, true},
		{rpc.SSHConnection{Since: before}, true},
		{rpc.SSHConnection{Since: after}, false},
		{rpc.SSHConnection{Since: before, Key: "alice"}, false},
		{rpc.SSHConnection{Since: before, Possible: []string{"alice", "carol"}}, false},
		{rpc.SSHConnection{Since: before, Method: "password"}, false},
	} {
		if got := mayBeDenied(c.connection, d); got != c.want {
			t.Errorf("%+v: got %t", c.connection, got)
		}
	}
}
