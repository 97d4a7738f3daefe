package cli_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestRemainingIsGroupedByCause(t *testing.T) {
	var entries []string
	for i := range 5 {
		entries = append(entries, fmt.Sprintf(`{"id":"id%d","holder":{"kind":"person","name":"p%[1]d"},"credential":"ssh-key",`+
			`"node":"node4","reason":"offline","severity":"waiting","detail":"it is off","remedy":"start it"}`, i))
	}
	master := cannedMaster{"GET /2/remaining": `{"remaining":[` + strings.Join(entries, ",") + `]}`}
	const want = `Revoked access may still work on nodes of the cluster.
WARNING: node4; 5 people (p0, p1, p2, ...): a revoked SSH key may still work on an offline node
  - it is off
  Advice: start it.
The option --entries shows each of the 5 entries.
`
	if code, out, _ := master.runCommand(t, "gnt-cluster remaining"); code != 3 || out != want {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	if code, out, _ := master.runCommand(t, "gnt-cluster remaining --entries"); code != 3 || !strings.Contains(out, "id4") {
		t.Errorf("with --entries, exit code %d:\n%s", code, out)
	}
}
