package keylogins

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/remaining"
	"rolekey/rpc"
)

// maxFile is the largest size in bytes of a file of the queue that Open reads.
const maxFile = 64 << 20

// Open returns the queue that an earlier run of noded has stored. If there is none, the queue ignores
// the journal's entries from before the time start. The caller must start Run.
func Open(cfg Config, start time.Duration) *Queue {
	q := &Queue{
		cfg:      cfg,
		started:  cfg.Now(),
		modified: make(chan struct{}, 1),
		isDirty:  true,
		isBehind: true,
		open:     map[netip.AddrPort]time.Duration{},
		clients:  map[remaining.Position]netip.AddrPort{},
	}

	if err := errors.Join(q.load(start), q.adoptKept()); err != nil {
		// Keep a login without a key in place of the lost ones, so that the master reports them as not
		// checked.
		cfg.Log.Error("cannot read the logins that the master has not examined yet", zap.Error(err))
		lost := rpc.KeyLogin{Position: remaining.Position{Boot: cfg.Boot, At: q.started}, Time: time.Now().UTC()}
		q.data.Logins = append(q.data.Logins, entry{KeyLogin: lost, IsLate: true})
	}

	q.data.Logins = limitLogins(q.data.Logins)
	q.origin = q.data.openBoot(cfg.Boot).Origin
	return q
}

// load sets q.data from Config.File. It uses Config.RollbackFile instead if release 0.10.0 has written that last.
func (q *Queue) load(start time.Duration) error {
	stored, exports, err := readChanges(q.cfg.File)
	hasFile := !errors.Is(err, fs.ErrNotExist)

	var d document
	hasDocument, documentErr := atomicfile.ReadFormat(q.cfg.RollbackFile, fileFormat, &d)
	hasDocument = hasDocument && documentErr == nil
	text, _ := atomicfile.ReadFile(q.cfg.RollbackFile, maxFile) // ReadFormat has reported any error
	q.disk.export = cluster.DigestOf(text)

	switch {
	case hasDocument && !slices.Contains(exports, q.disk.export):
		q.data = d.importState()
		if d.Boot == q.cfg.Boot {
			q.readTime = d.Read.Time
		}
	case hasFile:
		q.data = stored
		q.isContinued = len(exports) > 0
	default:
		q.data.openBoot(q.cfg.Boot).Seen.AddBefore(start)
		return documentErr
	}

	if !hasFile {
		return nil
	}
	return err
}

// readChanges returns the state that Config.File holds, and header.Exports. After an error, the state has the
// changes before the damaged line.
func readChanges(path string) (s state, exports []cluster.Digest, err error) {
	text, err := atomicfile.ReadFile(path, maxFile)
	if err != nil {
		return s, nil, err
	}

	var h header
	lines := slices.Collect(bytes.Lines(text))
	if len(lines) < 2 || json.Unmarshal(lines[0], &h) != nil || h.Format != fileFormat {
		return s, nil, fmt.Errorf("%s does not have format %d", path, fileFormat)
	}

	for i, line := range lines[1:] {
		var c change
		err := json.Unmarshal(line, &c)
		isTorn := i > 0 && i == len(lines)-2 // a crash can interrupt the appending of the last line
		switch {
		case err == nil:
			s.applyChange(c)
		case !isTorn:
			return s, h.Exports, fmt.Errorf("read %s: %w", path, err)
		}
	}
	return s, h.Exports, nil
}
