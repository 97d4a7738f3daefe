package settings

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
)

func TestDeclarationsAreComplete(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range List() {
		if s.Flag == "" || s.Member == "" || s.Help == "" || s.Kind == 0 || s.In == 0 || seen["--"+s.Flag] || seen[s.Member] {
			t.Errorf("incomplete or declared twice: %+v", s)
		}
		seen["--"+s.Flag], seen[s.Member] = true, true
		if s.Level < 1 || s.Level > cluster.FeatureLevel || s.LogLevel > s.Level {
			t.Errorf("%s: levels %d and %d", s.Flag, s.Level, s.LogLevel)
		}
		if err := s.Check(s.Default); err != nil {
			t.Errorf("default: %v", err)
		}
		isNumeric := s.Kind == Number || s.IsDuration()
		if isNumeric && s.Max == (Value{}) && len(s.Groups) == 0 {
			t.Errorf("%s has no range", s.Flag)
		}
		if s.RAPI == MayLower && !isNumeric || s.IsIn(InMarks) && (s.Kind != Switch || s.Lax == "") {
			t.Errorf("%s: access or place does not fit its kind", s.Flag)
		}
	}
}

func TestDeclarationsNameOnlyValidWords(t *testing.T) {
	for _, s := range List() {
		valid, named := s.Words, []string{s.Lax}
		if s.Kind == Switch {
			valid = []string{Yes, No}
		}
		for _, messages := range []map[string]string{s.Warnings, s.Notes} {
			for word := range messages {
				named = append(named, word)
			}
		}
		for _, word := range named {
			if word != "" && !slices.Contains(valid, word) {
				t.Errorf("%s cannot be %q", s.Flag, word)
			}
		}
	}
}

func TestCheck(t *testing.T) {
	for want, err := range map[string]error{
		"candidate pool size 65: want 1 to 64":         PoolSize.Check(Value{Number: 65}),
		"map lease 1s: want 2s to 24h0m0s":             MapLease.Check(FromDuration(time.Second)),
		"map lease 0s: want 1s to 24h0m0s":             MapLease.CheckStored(Value{}),
		"people lease 1h0m0s: want 1 to 366 days":      PeopleLease.CheckStored(FromDuration(time.Hour)),
		`map policy "lax": want strict or best_effort`: MapPolicy.Check(FromWord("lax")),
		"<nil>": MapLease.CheckStored(FromDuration(time.Second)),
	} {
		if got := fmt.Sprint(err); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestUndeclaredMemberIsForRootAtTheHighestLevel(t *testing.T) {
	patch := struct {
		Color *string `json:"color,omitempty"`
	}{new("")}
	changed := ListChanged(&patch)
	if len(changed) != 1 || changed[0].Member != "color" || changed[0].RAPI != RootOnly || FindLogLevel(&patch) != cluster.FeatureLevel {
		t.Errorf("changed: %+v", changed)
	}
}

func TestWriteSparseLeavesOutOnlyOptionalDefaults(t *testing.T) {
	var doc struct {
		Lease  uint32 `json:"lease_seconds"`
		People uint32 `json:"people_lease_seconds,omitempty"`
	}
	doc.People = 1
	WriteSparse(MapLease, &doc, MapLease.Default)
	WriteSparse(PeopleLease, &doc, PeopleLease.Default)
	if doc.Lease != 120 || doc.People != 0 || ReadOrDefault(PeopleLease, &doc) != PeopleLease.Default {
		t.Errorf("%+v", doc)
	}
}
