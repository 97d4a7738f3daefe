package e2e

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestRetryWithUUID: curl repeats a request whose ID is a UUID, and gets the job of its first attempt.
func TestRetryWithUUID(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	master := w.FindNode(w.FindMaster())
	w.undo("gnt-cluster rapi-user remove amy; gnt-cluster remove-tags retried")
	w.script(master.Name, "echo a-good-password | gnt-cluster rapi-user add amy --permission write --password-file -")

	submit := func(id, options string) string {
		t.Helper()
		job := strings.TrimSpace(w.script(master.Name, fmt.Sprintf(
			`curl -sf --cacert "$ROLEKEY_ROOT"/var/lib/rolekey/node/ca.pem -u amy:a-good-password -X PUT -H 'Rolekey-Request-Id: %s' %s 'https://%s:5080/2/tags?tag=retried'`,
			id, options, master.Address)))
		w.script(master.Name, "gnt-job wait "+job)
		return job
	}

	const id, repeated = "3F2504E0-4F89-41D3-9A0C-0305E82C3301", "-H 'Rolekey-Repeated: 1'"
	first := submit(id, "")
	if again := submit(id, repeated); again != first {
		t.Errorf("the retry got job %s, want job %s of the first attempt", again, first)
	}
	if other := submit(strings.Replace(id, "3301", "3302", 1), repeated); other == first {
		t.Errorf("a request with another ID got job %s, too", other)
	}
}
