package history

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
)

// position is the last entry that the Recorder has handled.
type position struct {
	raftLog
	Index uint64     `json:"index"`
	Link  audit.Link `json:"link"` // the link for the next entry that has events
}

// positionFormat is the version of positionFile.
const positionFormat = 1

// positionFile is the content of the file with the position.
type positionFile struct {
	Format int `json:"format"`
	position
}

// locatePosition returns the path of the file with the position. Like the audit log, the file outlasts a demotion.
// It has its own directory, because noded takes a temporary file in masterd's directory for a leftover key.
func locatePosition(at paths.Layout) string {
	return filepath.Join(at.MasterdDir(), "history", "position.json")
}

// loadPosition returns the saved position. It returns the zero position if there is none, or with an error.
func loadPosition(at paths.Layout) (position, error) {
	var f positionFile
	if _, err := atomicfile.ReadFormat(locatePosition(at), positionFormat, &f); err != nil {
		return position{}, err
	}
	return f.position, nil
}

// saver writes the file with the position. Only one goroutine uses it.
type saver struct {
	cfg       Config
	saved     position
	isFailing bool
}

// savePosition flushes the audit log, which must have been given all lines up to the position, and then saves the
// position.
func (s *saver) savePosition(ctx context.Context, at position) error {
	if at == s.saved {
		return nil
	}
	if err := s.cfg.Audit.Flush(ctx); err != nil {
		return err // the log reports its own failure
	}

	err := writePosition(locatePosition(s.cfg.Paths), at)
	if err != nil && !s.isFailing {
		s.cfg.Log.Warn("the position in the history of changes cannot be saved", zap.Error(err))
	}
	s.isFailing = err != nil
	if err == nil {
		s.saved = at
	}
	return err
}

func writePosition(path string, at position) error {
	// masterd's own directory is not created here, because its loss has to be noticed.
	dir := filepath.Dir(path)
	err := os.Mkdir(dir, 0o700)
	switch {
	case err == nil:
		err = atomicfile.SyncDir(filepath.Dir(dir))
	case errors.Is(err, fs.ErrExist):
		err = atomicfile.RemoveTemp(dir)
	}
	if err != nil {
		return err
	}

	return atomicfile.WriteJSON(path, positionFile{Format: positionFormat, position: at})
}
