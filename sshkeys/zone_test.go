package sshkeys

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestZones(t *testing.T) {
	summer, winter := time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC), time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	zoneinfo := "/usr/share/zoneinfo/"
	if _, err := os.Stat(zoneinfo + "Europe/Berlin"); err != nil {
		t.Skip("SKIP: no time zones here:", err)
	}
	for tz, want := range map[string][2]string{
		"":                            {"12:00", "12:00"},
		"UTC":                         {"12:00", "12:00"},
		"UTC0":                        {"12:00", "12:00"},
		"Europe/Berlin":               {"14:00", "13:00"},
		":Europe/Berlin":              {"14:00", "13:00"},
		":" + zoneinfo + "Asia/Tokyo": {"21:00", "21:00"},
		"CET-1CEST,M3.5.0,M10.5.0/3":  {"14:00", "13:00"},
		"EST5EDT":                     {"08:00", "07:00"},
		"<+0330>-3:30":                {"15:30", "15:30"},
		"Nowhere/Town":                {},
		"x":                           {},
	} {
		zone, err := ZoneOf(tz)
		if want[0] == "" {
			if err == nil {
				t.Errorf("%q is %s", tz, summer.In(zone))
			}
			continue
		}
		if err != nil {
			t.Errorf("%q: %v", tz, err)
			continue
		}
		if got := [2]string{summer.In(zone).Format("15:04"), winter.In(zone).Format("15:04")}; got != want {
			t.Errorf("%q: %s, want %s", tz, got, want)
		}
	}
	local := filepath.Join(t.TempDir(), "localtime")
	for _, c := range []struct{ name, want string }{{"", "12:00"}, {"Asia/Tokyo", "21:00"}, {"America/New_York", "08:00"}} {
		if c.name != "" {
			_ = os.Remove(local)
			if err := os.Symlink(zoneinfo+c.name, local); err != nil {
				t.Fatal(err)
			}
		}
		if zone, err := Zone(local); err != nil || summer.In(zone).Format("15:04") != c.want {
			t.Errorf("%q: %v, %v", c.name, zone, err)
		}
	}
}
