package clocks

import (
	"fmt"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// makeReadings returns exact readings of n1, n2 and so on.
func makeReadings(seconds ...int) (readings []Reading) {
	for i, s := range seconds {
		readings = append(readings, Reading{Node: cluster.Name(fmt.Sprint("n", i+1)), Offset: time.Duration(s) * time.Second})
	}
	return readings
}

func TestCompareBlamesOnlyAgainstAMajority(t *testing.T) {
	slow := Reading{Node: "slow", Offset: 9 * time.Second, Error: 10 * time.Second}
	for _, c := range []struct {
		name     string
		readings []Reading
		differ   bool
		wrong    string
	}{
		{"none", nil, false, ""},
		{"one", makeReadings(0), false, ""},
		{"at the limit", makeReadings(0, 0, 5), false, ""},
		{"two", makeReadings(0, 60), true, ""},
		{"another node", makeReadings(0, 1, -60), true, "n3"},
		{"the observer", makeReadings(0, 60, 61), true, "n1"},
		{"all differ", makeReadings(0, 60, -60), true, ""},
		{"only the outer two differ", makeReadings(0, 4, -4), true, ""},
		{"two against two", makeReadings(0, 0, 60, 60), true, ""},
		{"two against three", makeReadings(0, 0, 60, 60, 60), true, "n1n2"},
		{"a slow answer is not wrong", append(makeReadings(0, 0), slow), false, ""},
		{"a slow answer decides nothing", append(makeReadings(0, 9), slow), true, ""},
	} {
		got, wrong := Compare(c.readings, 5*time.Second), ""
		for _, r := range c.readings {
			if got.IsWrong(r.Node) {
				wrong += string(r.Node)
			}
		}
		if got.Differ != c.differ || wrong != c.wrong {
			t.Errorf("%s: differ is %t, wrong are %q", c.name, got.Differ, wrong)
		}
	}
}

func TestDescribeGivesBothTimes(t *testing.T) {
	c := Compare(makeReadings(0, 3*86400, 3*86400), 5*time.Second)
	want := "is 3 days behind most others: it shows 2026-03-01T12:00:00Z when they show 2026-03-04T12:00:00Z"
	if got := c.DescribeWrong(c.Wrong[0], noon); got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	want = "n1 shows 2026-03-01T12:00:00Z, n2 shows 2026-03-01T12:00:09Z"
	if got := Compare(makeReadings(0, 9), 5*time.Second).DescribeTimes(noon); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFindingsAreErrorsOnlyBeyondTheAllowance(t *testing.T) {
	for want, readings := range map[string][]Reading{
		"":                            makeReadings(0, 1, 2),
		"warning clocks-differ [n3];": makeReadings(0, 0, 30),
		"error wrong-clock [n1];":     makeReadings(0, 31, 31),
		"warning clocks-differ [];":   makeReadings(0, 5, -5),
		"error clocks-differ [];":     makeReadings(0, 31),
		"error wrong-clock [n3];warning clocks-differ [];":   makeReadings(0, 9, 99),
		"error wrong-clock [n5];warning clocks-differ [n4];": makeReadings(0, 0, 0, 9, 99),
	} {
		got := ""
		for _, f := range ListFindings(readings, MaxAllowance, noon) {
			got += fmt.Sprintf("%s %s %s;", f.Severity, f.Code, f.ListNames(finding.KindNode))
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
