package keylogins

import (
	"time"

	"rolekey/noded/loginreader/seen"
	"rolekey/rpc"
)

// document is the JSON structure of Config.RollbackFile, in which release 0.10.0 keeps the queue. The logins
// outlast a reboot. The other fields are valid only during the boot with the ID Boot.
type document struct {
	Format   int            `json:"format"`
	Boot     string         `json:"boot"`
	Read     progress       `json:"read"`
	Origin   time.Time      `json:"origin,omitzero"` // see Config.Origin
	Enforced []enforcement  `json:"enforced,omitempty"`
	Logins   []rpc.KeyLogin `json:"logins,omitempty"`
}

// progress records how far the journal of one boot has been read.
type progress struct {
	At   time.Duration `json:"at_ns"`          // the time of the newest entry
	Time time.Time     `json:"time,omitzero"`  // the same time on the wall clock
	PIDs []int         `json:"pids,omitempty"` // the processes whose entries have exactly that time
}

// exportState returns the document with which release 0.10.0 continues after s.
func exportState(s state, cfg Config) document {
	b := s.openBoot(cfg.Boot)
	read := progress{At: b.Seen.FindEnd()}
	read.Time = time.Now().Add(read.At - cfg.Now()).UTC()
	for _, id := range b.Seen.ListAt(read.At) {
		read.PIDs = append(read.PIDs, id.PID)
	}

	return document{Format: fileFormat, Boot: cfg.Boot, Read: read, Origin: b.Origin, Enforced: b.Enforced, Logins: s.listLogins()}
}

func (d document) importState() (s state) {
	for _, l := range d.Logins {
		s.Logins = append(s.Logins, entry{KeyLogin: l})
	}

	b := s.openBoot(d.Boot)
	b.Origin = d.Origin
	b.Enforced = d.Enforced
	b.Seen.AddBefore(d.Read.At)
	for _, pid := range d.Read.PIDs {
		b.Seen.Add(seen.ID{At: d.Read.At, PID: pid})
	}
	return s
}
