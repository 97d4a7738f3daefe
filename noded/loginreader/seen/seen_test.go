package seen

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	_ "rolekey/tests/harness/seeded"
)

func TestSetAgreesWithAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var s Set
		var before time.Duration
		added := map[ID]bool{}

		for range 50 {
			id := ID{At: time.Duration(rapid.IntRange(0, 20).Draw(t, "time")), PID: rapid.IntRange(1, 2).Draw(t, "pid")}
			if rapid.IntRange(0, 9).Draw(t, "step") == 9 {
				s.AddBefore(id.At)
				before = max(before, id.At)
				continue
			}

			want := !added[id] && id.At >= before
			if got := s.Add(id); got != want || s.FindEnd() < id.At {
				t.Fatalf("%+v is new: got %t, want %t; the set is %+v", id, got, want, s)
			}
			added[id] = true
		}
	})
}
