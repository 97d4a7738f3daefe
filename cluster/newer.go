package cluster

import (
	"encoding/json"
	"fmt"
)

// This file provides the errors for data that was written by a newer release of Rolekey. Such data is
// not corrupt: it must be left unchanged, and the only remedy is an upgrade.

// NewerDataAdvice is appended to every error message about data from a newer release. It is part of the message,
// and not just of the error's hint, because logs and other nodes do not show hints.
const NewerDataAdvice = "upgrade this node"

// NewerDataHint is attached to errors about data from a newer release, and tells the user which release to
// install.
const NewerDataHint = "install the newest release of Rolekey that this cluster has run"

// NewerDataErrorf returns the error for data that was written by a newer release. format and args describe the
// data, for example "format 7".
func NewerDataErrorf(format string, args ...any) error {
	return Errorf(CodeUnsupportedFormat, "%s is from a newer release of Rolekey: %s", fmt.Sprintf(format, args...), NewerDataAdvice).WithHint(NewerDataHint)
}

// IsNewerData reports whether err, an error from reading data, means that this release does not support the
// data's format.
func IsNewerData(err error) bool { return CodeOf(err) == CodeUnsupportedFormat }

// CheckStoredFormat returns an error if the given text is a JSON object whose "format" field is too high. The
// argument known is the newest supported format version. Call CheckStoredFormat before strict decoding,
// because a newer format may have entirely different fields.
func CheckStoredFormat(text []byte, known int) error {
	var head struct {
		Format int `json:"format"`
	}
	if json.Unmarshal(text, &head) != nil || head.Format <= known {
		return nil
	}
	return NewerDataErrorf("format %d", head.Format)
}

// CheckStoredLevel returns an error if level is higher than the highest feature level that this release
// supports.
func CheckStoredLevel(level int) error {
	if level <= FeatureLevel {
		return nil
	}
	return NewerDataErrorf("feature level %d", level)
}
