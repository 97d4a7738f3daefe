package machinecheck

import (
	"regexp"
	"strings"
	"sync"
)

const (
	restartNoded   = "systemctl restart rolekey-noded"
	restartMasterd = "systemctl restart rolekey-masterd"
)

var plainWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9/._+:,@%-]+$`) })

// quoteWord returns a text as one word of the shell.
func quoteWord(text string) string {
	if plainWord().MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// joinCommands returns one line that ends at the first command that fails.
func joinCommands(commands ...string) string { return strings.Join(commands, " && ") }

// appendLines returns a command that appends lines to a file.
func appendLines(file string, lines ...string) string {
	command := `printf '%s\n'`
	for _, l := range lines {
		command += " " + quoteWord(l)
	}
	return command + " >>" + quoteWord(file)
}
