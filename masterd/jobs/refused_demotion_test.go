package jobs

import (
	"strings"
	"testing"
)

func TestRefusedDemotionAnnouncesNothing(t *testing.T) {
	w := newWorld(t, 4, 3)
	w.at(2).up = false
	j := w.finish(w.submit(modify(3, `"master_candidate":false,"auto_promote":true`)))
	if !strings.Contains(j.Error, "cannot lose its role now") || strings.Contains(logOf(j), "stays out") {
		t.Errorf("the job ends with %q, and has the log %q", j.Error, logOf(j))
	}
}
