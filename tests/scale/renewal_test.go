package scale

import (
	"slices"
	"testing"
	"testing/synctest"

	"rolekey/tests/harness/suite"
)

// TestG4RenewalDelaysNoRevocation revokes in each phase of a renewal of all certificates. A renewal
// that made revocations wait would be over before the later phases.
func TestG4RenewalDelaysNoRevocation(t *testing.T) {
	suite.Require(t, suite.Slow)
	got := runRenewal(t, 16)
	if got.Maps == 0 || got.MasterBytes <= 0 || len(got.Delays) != 2*len(phases) {
		t.Errorf("%s; want maps, bytes, and two revocations for each phase", got)
	}
}

// TestMeasureRenewal measures renewals in clusters of the sizes in ROLEKEY_SCALE_RENEWAL, and writes the
// results as TestMeasure does.
func TestMeasureRenewal(t *testing.T) {
	sizes := readSizes(t, "ROLEKEY_SCALE_RENEWAL")
	var all Results
	all.read(t)
	for _, size := range sizes {
		got := runRenewal(t, size)
		all.Renewals = append(slices.DeleteFunc(all.Renewals, func(old Renewal) bool { return old.Nodes == size }), got)
		slices.SortFunc(all.Renewals, func(a, b Renewal) int { return a.Nodes - b.Nodes })
		all.write(t)
	}
}

// runRenewal fails the test if the renewal delays a revocation by more than a second of virtual time.
func runRenewal(t *testing.T, size int) (got Renewal) {
	t.Helper()
	o := fleetOptions{size: size, spare: len(phases) - 1, people: 2*len(phases) + 1}
	if least := whole + o.spare + 1; size < least {
		t.Fatalf("a renewal of %d nodes cannot be measured: want at least %d", size, least)
	}
	out := newOutside()
	defer out.close()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, o)
		f.out = out
		got = f.measureRenewal()
	})
	t.Log(got)
	for _, d := range got.Delays {
		if d.During <= 0 || d.During-d.Alone > 1 {
			t.Errorf("%+v; want a delay of at most 1 s", d)
		}
	}
	return got
}
