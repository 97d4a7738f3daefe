// Package newer reports data that a later release of Rolekey wrote. Such data is not damaged: it
// must stay as it is, and the only remedy is an upgrade.
package newer

import (
	"encoding/json"
	"fmt"

	"rolekey/cluster"
)

// Advice ends every message about such data. It is in the message, not only in the hint, because
// logs and other nodes show no hints.
const Advice = "upgrade this node"

// Hint says how to follow Advice.
const Hint = "install the newest release of Rolekey that this cluster has run"

// Errorf returns the error for data of a later release. The arguments name the data, as in
// "format 7".
func Errorf(format string, args ...any) error {
	return cluster.Errorf(cluster.CodeUnsupportedFormat, "%s is from a newer release of Rolekey: %s", fmt.Sprintf(format, args...), Advice).WithHint(Hint)
}

// Is reports whether err, which came from reading data, says that its format is unknown.
func Is(err error) bool { return cluster.CodeOf(err) == cluster.CodeUnsupportedFormat }

// CheckFormat returns an error if text is a JSON object whose member "format" is above known.
// Call it before strict decoding: a later format may have any other members.
func CheckFormat(text []byte, known int) error {
	var head struct {
		Format int `json:"format"`
	}
	if json.Unmarshal(text, &head) != nil || head.Format <= known {
		return nil
	}
	return Errorf("format %d", head.Format)
}

// CheckLevel returns an error if this release does not know a feature level.
func CheckLevel(level int) error {
	if level <= cluster.FeatureLevel {
		return nil
	}
	return Errorf("feature level %d", level)
}
