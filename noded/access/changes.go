package access

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"rolekey/internal/paths"
	"rolekey/internal/slack"
)

// fingerprintLimit is how long FingerprintFiles waits for the file systems.
const fingerprintLimit = 100 * time.Millisecond

// privilegeFiles are the usual places that decide which accounts exist and can become root.
var privilegeFiles = slices.Concat(
	[]string{"/etc/passwd", "/etc/group", "/etc/sudoers.d", "/usr/etc/sudoers.d"}, sudoConfs, slices.Concat(standardPolicies...))

// FingerprintFiles returns a text that changes when a new search may find other keys in the accounts that are
// known to be able to become root. It covers privilegeFiles, and the key files that the last search has
// read for these accounts. It opens no file, and does not wait for a running search.
func (s *Accounts) FingerprintFiles(ctx context.Context, at paths.Layout) string {
	var files []string
	for _, path := range privilegeFiles {
		files = append(files, at.In(path))
	}
	if found := s.adminFiles.Load(); found != nil {
		files = append(files, *found...)
	}

	ctx, cancel := slack.WithTimeout(ctx, fingerprintLimit)
	defer cancel()

	fingerprint, err := s.fingerprints.beginRead(ctx, "", 1, func() (string, error) { return fingerprintFiles(files), nil })(ctx)
	if err != nil {
		return err.Error() // a home on a dead server; the next search reports that
	}
	return fingerprint
}

func fingerprintFiles(files []string) string {
	var b strings.Builder
	for _, path := range files {
		info, err := os.Stat(path)
		if err != nil {
			continue
		}
		if st, ok := info.Sys().(*syscall.Stat_t); ok {
			fmt.Fprintln(&b, path, st.Ino, st.Size, st.Ctim)
		}
	}
	return b.String()
}

// noteAdminFiles records, for FingerprintFiles, the key files of those accounts that are known to be able to
// become root. The caller must hold s.mu.
func (s *Accounts) noteAdminFiles(accounts []account) {
	var files []string
	for _, a := range accounts {
		if a.isAdmin {
			files = append(files, s.contents[a.Name].files...)
		}
	}
	s.adminFiles.Store(&files)
}
