package nodes

import (
	"slices"
	"testing"

	"rolekey/tools/cli/clitest"
)

func TestTagFiles(t *testing.T) {
	for form, text := range clitest.EncodeAsEditors("# of the rack\nrack:1\n ssd \n") {
		if got, err := withFile(nil, clitest.WriteFile(t, "tags", text), nil); err != nil || !slices.Equal(got, []string{"rack:1", "ssd"}) {
			t.Errorf("%s: got %q, %v", form, got, err)
		}
	}
}
