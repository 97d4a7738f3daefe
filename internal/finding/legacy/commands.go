package legacy

import "strings"

// IsUnknownPath reports whether a message of the remote API says that its release lacks a path.
func IsUnknownPath(message string) bool { return message == "Not Found" }

// IsUnknownCommand reports whether the program rolekey has said that its release lacks a command.
func IsUnknownCommand(said, command string) bool {
	return strings.Contains(said, `unknown command "`+command+`"`)
}
