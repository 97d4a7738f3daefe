// Package legacy writes and parses the forms of text by which releases up to 0.3.0 exchange
// findings in RPC, in the remote API and in the logs of jobs. These forms are protocol, and must not
// be reworded: an older master or command would report a false success.
//
// The parsers serve only for what an older release has written. No other package decides by the
// wording of a message; tests/floors checks that.
package legacy

import (
	"strings"

	"rolekey/internal/finding"
)

// FormatRemedies returns remedies as the one line that the released members named "remedy" hold.
func FormatRemedies(remedies []finding.Remedy) string {
	parts := make([]string, len(remedies))
	for i, r := range remedies {
		parts[i] = r.Command + r.Advice
		if use := r.DescribeUse(); use != "" {
			parts[i] = use + ": " + parts[i]
		}
	}
	return strings.Join(parts, "; ")
}
