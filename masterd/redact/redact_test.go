package redact

import "testing"

func TestHideInLine(t *testing.T) {
	f := Filter{names: map[string]bool{"bob": true, "o'neil": true}}
	for line, want := range map[string]string{
		"  - ERROR: node bobcat.example: it does not answer":                    "",
		" - INFO: Node n stays out until an administrator promotes it":          "",
		" - WARNING: it is not encrypted to bob.":                               " - WARNING: " + Hidden,
		"the key of o'neil opens it":                                            Hidden,
		"  - WARNING: administrator gone: access ends 2031":                     "  - WARNING: " + Hidden,
		"  - ERROR:ECLUSTERCFG:administrator:gone:access ended":                 "  - ERROR:ECLUSTERCFG:administrator:None:" + Hidden,
		"  - ERROR: node n: The SSH key SHA256:x of a former administrator is":  "  - ERROR: " + Hidden,
		" - WARNING: ssh-key of person gone may still work on n":                " - WARNING: " + Hidden,
		"    remedy: gnt-cluster admin modify gone --until never, or something": "    remedy: " + Hidden,
	} {
		if want == "" {
			want = line
		}
		if got := f.HideInLine(line); got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}
