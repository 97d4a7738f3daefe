package sshd

import (
	"os"
	"slices"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"rolekey/sshkeys"
)

func TestPostQuantumHostKeyIsLoggedOnce(t *testing.T) {
	key := t.TempDir() + "/key"
	if err := os.WriteFile(key+".pub", []byte("ssh-mldsa44-ed25519@openssh.com AAAA root@host\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	core, logs := observer.New(zap.InfoLevel)
	s := New(Config{Log: zap.New(core)})

	for _, files := range [][]string{nil, {key}, {key}, {key, key + "-missing"}} {
		_, err := s.readHostKeys(sshkeys.Config{HostKey: files})
		s.logOmittedHostKeys(err)
	}

	var got []zapcore.Level
	for _, line := range logs.All() {
		got = append(got, line.Level)
	}
	if want := []zapcore.Level{zap.InfoLevel, zap.WarnLevel}; !slices.Equal(got, want) {
		t.Errorf("got lines of the levels %v, want %v", got, want)
	}
}
