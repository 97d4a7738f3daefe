package system

import (
	"errors"
	"slices"
	"strconv"
	"testing"
)

// TestG4TableChangesBetweenParts: a socket that one reading omits or repeats is listed once.
func TestG4TableChangesBetweenParts(t *testing.T) {
	var all []socket
	for i := range 40 {
		all = append(all, socket{Connection: Connection{Inode: strconv.Itoa(i)}})
	}
	omitted, repeated := slices.Concat(all[:27], all[28:]), slices.Concat(all[:28], all[27:])
	for name, c := range map[string]struct {
		readings [][]socket // one more fails
		want     []socket
	}{
		"omitted first":              {[][]socket{omitted, all}, all},
		"repeated, then omitted":     {[][]socket{repeated, omitted}, all},
		"a short table is read once": {[][]socket{all[:3]}, all[:3]},
		"the second reading fails":   {[][]socket{all}, nil},
	} {
		got, err := listSockets(func() (next []socket, err error) {
			if len(c.readings) == 0 {
				return nil, errors.New("no answer")
			}
			next, c.readings = c.readings[0], c.readings[1:]
			return slices.Clone(next), nil
		})
		missing := slices.ContainsFunc(c.want, func(s socket) bool { return !slices.Contains(got, s) })
		if missing || len(got) != len(c.want) || (err != nil) != (c.want == nil) {
			t.Errorf("%s: %d sockets, want %d; one is missing: %v; error: %v", name, len(got), len(c.want), missing, err)
		}
	}
}
