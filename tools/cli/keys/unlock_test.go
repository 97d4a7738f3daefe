package keys

import (
	"errors"
	"testing"

	"rolekey/seal"
)

func TestLockKeyIsTypedOnSeveralLines(t *testing.T) {
	key := string(seal.NewLockKey().Text(seal.Context{}).Reveal())
	for _, c := range []struct {
		lines []string
		want  error
	}{
		{[]string{key}, nil},
		{[]string{key[:12], key[12:50], key[50:]}, nil},
		{[]string{key[:50], ""}, seal.ErrLockShort},
		{[]string{"password"}, seal.ErrLockTypo},
	} {
		asked := 0
		text, err := promptLockKey(func(string) ([]byte, error) { asked++; return []byte(c.lines[asked-1]), nil })
		if err == nil {
			_, err = seal.ParseLockKey(text, seal.Context{})
		}
		if !errors.Is(err, c.want) || asked != len(c.lines) {
			t.Errorf("%d lines: asked for %d, %v", len(c.lines), asked, err)
		}
	}
}
