// Package settingstest runs a test for every declared cluster setting, so that settings added in the
// future are covered automatically.
package settingstest

import (
	"testing"

	"rolekey/cluster/settings"
)

// RunEach runs the given function as a subtest for each setting in settings.ListIn(p), with a valid
// value other than the default. It skips the settings that are valid only in pairs: the cluster address
// and its device, and the SSH key type and size.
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

// Make returns a struct of type T in which only the setting s is set, to v. It fails the test if T
// cannot hold that value.
func Make[T any](t *testing.T, s *settings.Setting, v settings.Value) (doc T) {
	t.Helper()
	settings.Write(s, &doc, v)
	Want(t, s, &doc, v)
	return doc
}

// Want fails the test unless the setting s has the expected value in the struct doc.
func Want[T any](t *testing.T, s *settings.Setting, doc *T, want settings.Value) {
	t.Helper()
	if got, ok := settings.Read(s, doc); !ok {
		t.Fatalf("%T lacks %s", *doc, s.Member)
	} else if got != want {
		t.Fatalf("%s in %T is %s, want %s", s.Member, *doc, s.Format(got), s.Format(want))
	}
}
