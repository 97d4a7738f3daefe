package sshdtest

import (
	"os"
	"path/filepath"
	"strings"

	"rolekey/internal/safetext"
)

// Manage lets the code under test query and configure this sshd. Both program and dropIns are paths
// to create. The path program becomes a script that runs sshd with this server's configuration. The
// path dropIns becomes a symbolic link to the directory that the option "Include dropins/*.conf"
// refers to.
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
