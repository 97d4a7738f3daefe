package keylogins

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// keptLogins is the JSON structure of Config.KeptFile.
type keptLogins struct {
	Format  int          `json:"format"`
	Cluster cluster.UUID `json:"cluster"`
	Logins  []entry      `json:"logins"`
}

// Keep copies the stored queue to cfg.KeptFile, because the machine is leaving its cluster. If it joins the same
// cluster again, Open puts these logins back. No Queue may be running.
func Keep(cfg Config) error {
	logins := Open(cfg, 0).data.Logins
	if len(logins) == 0 {
		return nil
	}
	return atomicfile.WriteJSON(cfg.KeptFile, keptLogins{Format: fileFormat, Cluster: cfg.Cluster, Logins: logins})
}

// adoptKept puts the logins that Keep has stored for this cluster at the front of the queue. The next save
// removes their file, whichever cluster it is for.
func (q *Queue) adoptKept() error {
	var kept keptLogins
	found, err := atomicfile.ReadFormat(q.cfg.KeptFile, fileFormat, &kept)
	q.disk.hasKept = found || err != nil
	if err != nil || kept.Cluster != q.cfg.Cluster {
		return err
	}

	// The queue has these logins already if a leave or a start was interrupted.
	missing := slices.DeleteFunc(kept.Logins, func(e entry) bool { return q.data.findLogin(e.Position) >= 0 })
	q.data.Logins = append(missing, q.data.Logins...)
	return nil
}
