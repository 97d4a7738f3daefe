package jobs

import "testing"

func TestParseAge(t *testing.T) {
	for text, want := range map[string]int64{"all": 0, "0": 0, "90": 90, "90s": 90, "5m": 300, "2h": 7200, "3d": 259200, "1w": 604800, "1.5h": 5400, "1d12h": 129600} {
		if got, err := parseAge(text); err != nil || got != want {
			t.Errorf("%s: %d, %v", text, got, err)
		}
	}
	for _, bad := range []string{"", "s", "-1", "-1h", "1ms", "213504d", "1x", "1 h", "99999999999", "ALL"} {
		if got, err := parseAge(bad); err == nil {
			t.Errorf("%s: %d", bad, got)
		}
	}
}
