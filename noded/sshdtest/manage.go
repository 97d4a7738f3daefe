package sshdtest

import (
	"os"
	"path/filepath"
	"strings"

	"rolekey/internal/safetext"
)

// Manage makes the path program answer questions as this sshd, and the path dropIns the
// folder that an option "Include dropins/*.conf" names.
func (d *Server) Manage(program, dropIns string) {
	d.t.Helper()
	words := d.Command().Args
	for i, w := range words {
		words[i] = safetext.QuoteWordAlways(w)
	}
	WriteScript(d.t, program, "#!/bin/sh\nexec "+strings.Join(words, " ")+" \"$@\"\n")
	if err := os.Symlink(filepath.Join(d.Dir, "dropins"), dropIns); err != nil {
		d.t.Fatal(err)
	}
}
