package recovery

import (
	"bytes"
	"os"

	"rolekey/internal/input/recipients"
	"rolekey/tools/console"
)

// checkReplaceable refuses to write a backup over a file that the user has probably named by mistake.
func checkReplaceable(path string, hasIdentity bool) error {
	info, err := os.Stat(path)
	switch {
	case path == "-" || err != nil || !info.Mode().IsRegular():
		// There is no regular file to protect. If the path is unusable, writeWhole reports that.
		return nil
	case hasIdentity:
		return console.UsageErrorf("%s exists, and was not replaced. To check it, add --verify. To replace it, leave out --identity", path)
	case info.Size() > recipients.MaxText:
		return nil
	}

	data, err := os.ReadFile(path)
	defer clear(data)
	if err != nil {
		return err
	}

	// Backups begin with the binary age header. Key files that Rolekey encrypts do not, because they
	// are ASCII-armored.
	isBackup := bytes.HasPrefix(data, []byte("age-encryption.org/"))
	if !isBackup && recipients.HoldsKey(data) {
		return console.UsageErrorf("%s holds a key, and was not replaced. Name another file for the backup, and give --recipient once for each key", path)
	}
	return nil
}
