// Package newer provides the errors for data that was written by a newer release of Rolekey. Such data
// is not corrupt: it must be left unchanged, and the only remedy is an upgrade.
package newer

import (
	"encoding/json"
	"fmt"

	"rolekey/cluster"
)

// Advice is appended to every error message about data from a newer release. It is part of the message,
// and not just of the error's hint, because logs and other nodes do not show hints.
const Advice = "upgrade this node"

// Hint is attached to errors about data from a newer release, and tells the user which release to
// install.
const Hint = "install the newest release of Rolekey that this cluster has run"

// Errorf returns the error for data that was written by a newer release. format and args describe the
// data, for example "format 7".
func Errorf(format string, args ...any) error {
	return cluster.Errorf(cluster.CodeUnsupportedFormat, "%s is from a newer release of Rolekey: %s", fmt.Sprintf(format, args...), Advice).WithHint(Hint)
}

// Is reports whether err, an error from reading data, means that this release does not support the
// data's format.
func Is(err error) bool { return cluster.CodeOf(err) == cluster.CodeUnsupportedFormat }

// CheckFormat returns an error if the given text is a JSON object whose "format" field is too high. The
// argument known is the newest supported format version. Call CheckFormat before strict decoding,
// because a newer format may have entirely different fields.
func CheckFormat(text []byte, known int) error {
	var head struct {
		Format int `json:"format"`
	}
	if json.Unmarshal(text, &head) != nil || head.Format <= known {
		return nil
	}
	return Errorf("format %d", head.Format)
}

// CheckLevel returns an error if level is higher than the highest feature level that this release
// supports.
func CheckLevel(level int) error {
	if level <= cluster.FeatureLevel {
		return nil
	}
	return Errorf("feature level %d", level)
}
