package loginreader

import (
	"os"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/noded/system"
)

const fileFormat = 1

// position is the place up to which the journal has been compared. Logins with exactly the mark's time may be on
// either side of it. The mark's wall-clock time is that of the comparison, if the journal had no later entry then.
type position struct {
	system.Mark

	// Before is the time of the mark's boot before which no login is to be read. It is later than the mark if the
	// journal has had no entry since the machine joined its cluster.
	Before time.Duration `json:"before_ns,omitempty"`

	// Boots has the mark's boot, and the journal's other boots that are not to be read. Unlike the order of the
	// boots, this list does not depend on the wall clock. It is nil until the first comparison.
	Boots []string `json:"boots"`
}

// positionFile is the JSON structure of Config.File.
type positionFile struct {
	Format int `json:"format"`
	position
}

// loadPosition returns where reading begins, and the time of this boot up to which the audit log needs no logins.
// Without a stored position, it begins where release 0.10.0 would: at the earlier of the places that the audit log
// and the queue have reached in this boot.
func loadPosition(cfg Config) (start position, audited time.Duration) {
	var stored positionFile
	found, err := atomicfile.ReadFormat(cfg.File, fileFormat, &stored)
	if found && err == nil && cfg.Queue.IsContinued() {
		return stored.position, 0
	}

	if info, statErr := os.Stat(cfg.File); err != nil && statErr == nil {
		cfg.Log.Error("cannot read the position in the journal", zap.Error(err))
		cfg.NoteLost(info.ModTime().Add(-comparePause), time.Now())
	}
	if found {
		// Remove the outdated position before the queue is stored, or the next start would take it for valid.
		if err := atomicfile.Remove(cfg.File); err != nil {
			cfg.Log.Warn("cannot remove an outdated position in the journal", zap.Error(err))
		}
	}

	start.Mark = cfg.Queue.FindStart()
	if cfg.Audited < start.At {
		start.At = cfg.Audited
		start.Time = cluster.PickEarlier(start.Time, time.Now().Add(cfg.Audited-cfg.Now()))
	}
	start.Before = start.At
	return start, cfg.Audited
}

func savePosition(path string, p position) error {
	if path == "" {
		return nil
	}
	return atomicfile.WriteJSON(path, positionFile{fileFormat, p})
}
