package cluster

import (
	"fmt"
	"strings"
)

// MaxTag is the maximum length of a tag in bytes.
const MaxTag = 128

// CheckTag returns an error unless tag satisfies Ganeti's rules for the length and characters of a tag.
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
