package legacy

import "strings"

// obstacleMark separates the text from the remedy in what a node of Ganeti answers to an adoption.
const obstacleMark = "; remedy: "

// FormatObstacle returns a text and its remedy, which may be empty, as one line.
func FormatObstacle(text, remedy string) string {
	return strings.TrimSuffix(text+obstacleMark+remedy, obstacleMark)
}

// ParseObstacle is the inverse of FormatObstacle.
func ParseObstacle(line string) (text, remedy string) {
	text, remedy, _ = strings.Cut(line, obstacleMark)
	return text, remedy
}
