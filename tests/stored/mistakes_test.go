package stored

import (
	"slices"
	"strings"
	"testing"

	"rolekey/cluster/settings"
)

// TestMistakesAreCaught changes a small format whose level 12 is released.
func TestMistakesAreCaught(t *testing.T) {
	const (
		params = "snapshot.params object"
		pool   = "snapshot.params.pool int"
		lease  = "snapshot.params.lease int"
		motd   = "snapshot.params.motd string optional"
		always = "snapshot.params.motd string"
		open13 = "Level 12 is released; open level 13 in cluster/feature.go, cluster/README.rst and docs/upgrade.rst"
	)
	old := []string{params, pool, lease}
	motdAt := func(level int) []string {
		return append(describeSettings([]*settings.Setting{{Member: "motd", Kind: settings.Text, Level: level}}), motd)
	}
	with := func(lines ...string) []string { return slices.Concat(old, lines) }
	command := []string{"command/motd object", "command/motd.text string"}

	for name, tc := range map[string]struct {
		found, list12, list13 []string
		released, newest      int
		want                  string // a part of the only message; empty if all is correct
	}{
		"no change":                             {old, old, nil, 12, 12, ""},
		"setting at level 13":                   {with(motdAt(13)...), old, motdAt(13), 12, 13, ""},
		"command at level 13":                   {with(command...), old, command, 12, 13, ""},
		"setting at level 12, not listed":       {with(motdAt(12)...), old, nil, 12, 12, "setting/motd level 12\n" + motd + "\n" + open13},
		"setting at level 12, listed there":     {with(motdAt(12)...), with(motdAt(12)...), nil, 12, 12, "level-12 has changed; restore it. " + open13},
		"setting at level 12, listed under 13":  {with(motdAt(12)...), old, motdAt(12), 12, 13, "but declared at level 12"},
		"level 13 is not opened":                {with(motd), old, []string{motd}, 12, 12, "above cluster.FeatureLevel. " + open13},
		"member is not listed":                  {with(motd), old, nil, 12, 13, "use the unreleased level 13"},
		"member is always written":              {with(always), old, []string{always}, 12, 13, "would also be written below level 13"},
		"released member is removed":            {old[:2], old, nil, 12, 13, "must not be removed, renamed or changed:\n" + lease},
		"released member and line are removed":  {old[:2], old[:2], nil, 12, 13, "level-12 has changed"},
		"released member is renamed":            {[]string{params, pool, motd}, old, []string{motd}, 12, 13, "must not be removed, renamed"},
		"released members are swapped":          {[]string{params, lease, pool}, old, nil, 12, 13, "is encoded before it"},
		"unreleased member is removed":          {old, old, []string{motd}, 12, 13, "delete them from testdata/level-13"},
		"level 13 is released without a digest": {with(motd), old, []string{motd}, 13, 13, `13: "` + digestList([]string{motd})},
	} {
		t.Run(name, func(t *testing.T) {
			c := catalog{
				lists:    map[int][]string{12: tc.list12},
				digests:  map[int]string{12: digestList(old)},
				released: tc.released,
				newest:   tc.newest,
			}
			if tc.list13 != nil {
				c.lists[13] = tc.list13
			}

			switch got := c.compare(tc.found); {
			case tc.want == "" && len(got) > 0:
				t.Errorf("got %q, want no message", got)
			case tc.want != "" && (len(got) != 1 || !strings.Contains(got[0], tc.want)):
				t.Errorf("got %q, want one message with %q", got, tc.want)
			}
		})
	}
}
