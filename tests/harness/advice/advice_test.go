package advice

import "testing"

func TestCheckOutput(t *testing.T) {
	for command, isRight := range map[string]bool{
		"gnt-node modify --offline=yes node2":   true,
		"noded deny --undo NAME":                true,
		"gnt-node modify --offline=maybe node2": false,
		"gnt-cluster verify --mend":             false,
		"gnt-cluster admin remove":              false,
		"gnt-cluster verfy":                     false,
	} {
		for _, output := range []string{"  Run:\n    " + command + "\n", `{"command":"` + command + `"}`} {
			if err := CheckOutput(output); (err == nil) != isRight {
				t.Errorf("%q: %v, want it accepted: %t", output, err, isRight)
			}
		}
	}
}
