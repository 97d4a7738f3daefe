package strictoml

import (
	"strings"
	"testing"
)

func TestEndlessFileIsRefused(t *testing.T) {
	if err := DecodeFile("/dev/zero", &struct{}{}); err == nil || !strings.Contains(err.Error(), "larger than 262144 bytes") {
		t.Error(err)
	}
}

func TestDeepNestingIsRefused(t *testing.T) {
	for _, text := range []string{
		"[" + strings.Repeat("a.", 100) + "a]", strings.Repeat(`"a".`, 100) + "a = 1", "a = " + strings.Repeat("{a = ", 100), "a = " + strings.Repeat("[", 100),
		`a = ["""x"""", ` + strings.Repeat("[", 100), `a = ["\\", '\', ` + strings.Repeat("[", 100),
	} {
		if _, err := Parse("f", "# first\n"+text); err == nil || !strings.HasPrefix(err.Error(), "f:2: more than 16 nested") {
			t.Errorf("%.20s: %v", text, err)
		}
	}
}

// TestOnlyStructureCountsAsNesting: strings and comments may contain anything.
func TestOnlyStructureCountsAsNesting(t *testing.T) {
	many := strings.Repeat("[.{", 50)
	for _, text := range []string{
		"# " + many, `a = "\"` + many + `"`, "a = '" + many + "'", "a = \"\"\"\n\"" + many + "\\\n\"\"\"", "a = '''\n'" + many + "'''",
		"a = [" + strings.Repeat("1.5, ", 50) + "]", `a = ["", ''] # ` + many,
	} {
		if _, err := Parse("f", text); err != nil {
			t.Errorf("%.20s: %v", text, err)
		}
	}
}
