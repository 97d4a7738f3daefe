// Package settingstest lets a test try every setting, including those that are declared later.
package settingstest

import (
	"testing"

	"rolekey/internal/settings"
)

// RunEach runs a subtest for each setting of a place, with a valid value that is not the default.
// It leaves out the cluster address and the kind of SSH key, whose parts are valid only together.
func RunEach(t *testing.T, p settings.Place, test func(*testing.T, *settings.Setting, settings.Value)) {
	t.Helper()
	for _, s := range settings.ListIn(p) {
		if len(s.Groups) == 0 {
			t.Run(s.Flag, func(t *testing.T) { test(t, s, pickValue(s)) })
		}
	}
}

func pickValue(s *settings.Setting) settings.Value {
	if s.Kind == settings.Switch {
		return settings.FromBool(s.Default.Word == settings.No)
	}
	for _, word := range s.Words {
		if word != s.Default.Word {
			return settings.FromWord(word)
		}
	}
	if s.Max != s.Default {
		return s.Max
	}
	return s.Min
}

// Make returns a struct in which one setting is set. It ends the test if the struct cannot hold
// the value.
func Make[T any](t *testing.T, s *settings.Setting, v settings.Value) (doc T) {
	t.Helper()
	settings.Write(s, &doc, v)
	Want(t, s, &doc, v)
	return doc
}

// Want ends the test unless a setting has a value in a struct.
func Want[T any](t *testing.T, s *settings.Setting, doc *T, want settings.Value) {
	t.Helper()
	if got, ok := settings.Read(s, doc); !ok {
		t.Fatalf("%T lacks %s", *doc, s.Member)
	} else if got != want {
		t.Fatalf("%s in %T is %s, want %s", s.Member, *doc, s.Format(got), s.Format(want))
	}
}
