package sshfiles

import (
	"strings"
	"testing"
	"time"
)

func TestHashOfRootKeys(t *testing.T) {
	m := newMachine(t)
	const config = "authorizedkeysfile .ssh/a .ssh/b\nstrictmodes yes\n"
	m.write(m.conf, config)
	m.must(m.Authorize(t.Context(), view(time.Hour), fresh()))
	line := keyLine(bob.SSH[0]) + "\n"

	for _, step := range []struct {
		name    string
		change  func()
		differs bool
	}{
		{"nothing", func() {}, false},
		{"the expiry of Rolekey's lines", func() { m.must(m.Authorize(t.Context(), view(5*time.Hour), fresh())) }, false},
		{"a line in the managed file", func() { m.write(m.keys, m.read(m.keys)+line) }, true},
		{"a line in another file", func() { m.write(strings.TrimSuffix(m.keys, "a")+"b", line) }, true},
		{"a source of keys", func() { m.write(m.conf, config+"trustedusercakeys /nonexistent\n") }, true},
	} {
		before := m.HashRootKeys(t.Context())
		step.change()
		if differs := m.HashRootKeys(t.Context()) != before; differs != step.differs {
			t.Errorf("after a change of %s, the digest differs: %t, want %t", step.name, differs, step.differs)
		}
	}
}
