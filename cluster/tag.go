package cluster

import (
	"fmt"
	"strings"
)

// MaxTag is the length of the longest tag.
const MaxTag = 128

// CheckTag accepts the tags that Ganeti allows.
func CheckTag(tag string) error {
	if tag == "" || len(tag) > MaxTag {
		return fmt.Errorf("tag %.40q: want 1 to %d characters", tag, MaxTag)
	}
	for _, c := range tag {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && !strings.ContainsRune(".+*/:@-_", c) {
			return fmt.Errorf("tag %.40q: character %q is not allowed", tag, c)
		}
	}
	return nil
}
