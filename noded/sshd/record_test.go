package sshd

import (
	"testing"

	"go.uber.org/zap"

	"rolekey/noded/system"
	"rolekey/sshkeys"
)

func TestInferAccount(t *testing.T) {
	accounts := []localAccount{{Account: sshkeys.Account{Name: "root", Home: "/root"}}, {Account: sshkeys.Account{Name: "deploy", Home: "/home/deploy"}}}
	for _, c := range []struct{ dropIn, file, want string }{
		{"deploy", "/etc/ssh/keys", "deploy"},
		{"deplyo", "/home/deploy/.ssh/authorized_keys", "deploy"},
		{"", "/root/.ssh/authorized_keys2", "root"},
		{"", "/etc/ssh/keys", ""},
	} {
		text, _ := sshkeys.AuthInfoDropIn(c.dropIn) // none without a name
		if got := inferAccount(accounts, text, []string{c.file}); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

// newInstalled returns the sshd of a real installation with this record.
func newInstalled(o Overrides, r record) *Server {
	s := New(Config{Overrides: o, Log: zap.NewNop()})
	s.store.current = &r
	return s
}

func TestUnknownAccountIsNotRoot(t *testing.T) {
	s := newInstalled(Overrides{User: "deplyo"}, record{})
	if a, err := s.Account(); err == nil || len(s.ListAccountFaults()) != 1 {
		t.Errorf("%+v, %v", a, err)
	}
}

func TestIdleSocketIsTheSameSSHD(t *testing.T) {
	s := newInstalled(Overrides{}, record{Listener: &recordedProcess{Options: []string{"-o", "AuthorizedKeysCommand /x %u", "-o", "LogLevel=INFO"}}})
	const command = "/usr/sbin/sshd -D -o AuthorizedKeysCommand /x %u"
	for _, c := range []struct {
		unit system.SSHSocket
		same bool
	}{
		{system.SSHSocket{Unit: "ssh.socket", Command: command}, true},
		{system.SSHSocket{Unit: "ssh.socket", Command: command + " -o AuthorizedKeysFile=/y"}, false},
		{system.SSHSocket{Unit: "rescue.socket", Command: command}, false},
	} {
		if same := s.findServer(describeSocket(c.unit, "0.0.0.0:22")) == s; same != c.same {
			t.Errorf("%+v: %t", c.unit, same)
		}
	}
}
