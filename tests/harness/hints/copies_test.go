package hints

import (
	"regexp"
	"strings"
	"testing"
)

// TestNoHintOnACopyHarmsTheOriginal: a machine cannot tell whether it is a node or a copy of one.
// So its texts mention that case when they advise a command that changes the node on the master.
func TestNoHintOnACopyHarmsTheOriginal(t *testing.T) {
	changesNode := regexp.MustCompile(`gnt-node (remove|add --readd|modify --address)|remove the node`)
	for _, dir := range []string{"noded", "tools/noded", "candmap", "seal", "masterd/peers"} {
		texts, err := Texts("../../../" + dir)
		if err != nil {
			t.Fatal(err)
		}
		// A remedy has its command and its condition in two texts of one line.
		findLine := func(where string) string { return where[:strings.LastIndex(where, ":")] }
		warns := map[string]bool{}
		for _, text := range texts {
			if strings.Contains(text.Text, "copy of") || strings.Contains(text.Text, "original") {
				warns[findLine(text.Where)] = true
			}
		}
		for _, text := range texts {
			isExample := strings.HasPrefix(text.Text, "  ")
			if changesNode.MatchString(text.Text) && !isExample && !warns[findLine(text.Where)] {
				t.Errorf("%s: %s", text.Where, text.Text)
			}
		}
	}
}
