package legacy

import "strings"

// obstacleSeparator separates the text from the remedy in what a node of Ganeti answers to an adoption.
const obstacleSeparator = "; remedy: "

// FormatObstacle returns a text and its remedy, which may be empty, as one line.
func FormatObstacle(text, remedy string) string {
	return strings.TrimSuffix(text+obstacleSeparator+remedy, obstacleSeparator)
}

// ParseObstacle is the inverse of FormatObstacle.
func ParseObstacle(line string) (text, remedy string) {
	text, remedy, _ = strings.Cut(line, obstacleSeparator)
	return text, remedy
}

// DropJobHint returns the error of a job without its hint.
func DropJobHint(jobError string) string {
	message, _, _ := strings.Cut(jobError, "\nhint: ")
	return message
}

// IsGanetiSyncActor reports whether rolekey ganeti sync has submitted a job with this actor.
func IsGanetiSyncActor(actor string) bool { return strings.HasPrefix(actor, "ganeti sync") }
