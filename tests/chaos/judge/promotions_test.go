package judge

import "testing"

func TestPromotions(t *testing.T) {
	const key = "role/node2"
	no := Op{Key: key, Value: Returned, Begin: 1, End: 2, Answer: Done}
	yes := Op{Key: key, Value: Candidate, Begin: 3, End: 4, Answer: Done}
	for name, c := range map[string]struct {
		ops                  []Op
		promoted             string
		unannounced, afterNo int
	}{
		"announced":            {promoted: "node2"},
		"another is announced": {promoted: "node3", unannounced: 1},
		"after a no":           {ops: []Op{no}, promoted: "node2", afterNo: 1},
		"after a no and a yes": {ops: []Op{no, yes}, promoted: "node2"},
	} {
		h := &History{
			Start: map[string]string{key: Offline}, Ops: c.ops, Jobs: []Job{{ID: 1, Promoted: []string{c.promoted}}},
			Looks: []Look{{Begin: 5, End: 6, Values: map[string]string{key: Candidate}}},
		}
		if a, b := findUnannounced(h), findPromotedAfterNo(h); len(a) != c.unannounced || len(b) != c.afterNo {
			t.Errorf("%s: %v, %v", name, a, b)
		}
	}
}
