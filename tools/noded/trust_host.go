package noded

import (
	"fmt"
	"io"
	"os"
	"strings"

	"rolekey/cluster"
	"rolekey/pki"
	"rolekey/tools/console"
)

// checkTokenNode returns an error if the join token appears to be meant for a different machine. It
// compares the token's node name with the parameter given, the value of --node-name. Without that
// option, it uses the machine's host name. If the host name differs, a user at a terminal can confirm
// the join anyway.
func checkTokenNode(token, given string, std console.Streams) error {
	parsed, err := pki.ParseToken(token)
	if err != nil {
		return nil // the daemon will report that the token is invalid
	}

	name := string(parsed.Fields().Name)
	if given != "" {
		return checkGivenName(given, name)
	}

	host, err := os.Hostname()
	if err != nil || anonymous(host) || strings.EqualFold(label(host), label(name)) {
		return nil
	}

	reason := fmt.Sprintf("this machine is called %s, but the join token is for the node %s", host, name)
	if atTerminal(std.In) {
		fmt.Fprintf(std.Err, "Note: %s.\nMake this machine that node? [y/N] ", reason)
		if answer, _ := console.ReadAnswer(std.In); strings.HasPrefix(answer, "y") {
			return nil
		}
	}

	return &cluster.Error{
		Code:    cluster.CodeConflict,
		Message: reason,
		Hint:    fmt.Sprintf("use the token for this machine; or, to make this machine %s, add --node-name %s to the command", name, name),
	}
}

// checkGivenName checks that the value of --node-name (given) matches the node name in the join
// token (name). The part of the node name before the first dot also counts as a match.
func checkGivenName(given, name string) error {
	want, err := cluster.ParseName(given)
	if err != nil {
		return fmt.Errorf("--node-name: %w", err)
	}
	if string(want) == name || string(want) == label(name) {
		return nil
	}
	return cluster.Errorf(cluster.CodeConflict, "the join token is for the node %s, not for %s", name, want)
}

// anonymous reports whether the host name is empty or "localhost", and so does not identify the
// machine.
func anonymous(host string) bool {
	return host == "" || strings.EqualFold(label(host), "localhost")
}

func atTerminal(in io.Reader) bool {
	_, ok := in.(*console.Keyboard)
	return ok
}

// label returns the first label of a host name.
func label(name string) string {
	first, _, _ := strings.Cut(name, ".")
	return first
}
