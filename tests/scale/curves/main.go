// Command curves puts the results of `make scale` into tests/scale/README.rst: it draws the
// pictures and writes the tables.
//
//	curves RESULTS.json FOLDER
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// results holds the fields of tests/scale/results.json that are shown in tests/scale/README.rst.
type results struct {
	Revocations []struct {
		Nodes       int     `json:"nodes"`
		Way         string  `json:"way"`
		Loss        float64 `json:"loss"`
		Last        float64 `json:"last"`
		Job         float64 `json:"job"`
		Packets     float64 `json:"packets"`
		Bytes       float64 `json:"bytes"`
		MasterBytes float64 `json:"master_bytes"`
		Processor   float64 `json:"processor"`
	} `json:"revocations"`
	Gossip []struct {
		Nodes         int     `json:"nodes"`
		RestPackets   float64 `json:"rest_packets"`
		RestBytes     float64 `json:"rest_bytes"`
		NewKeyPackets float64 `json:"new_key_packets"`
		NewKeyBytes   float64 `json:"new_key_bytes"`
		NewKeyLast    float64 `json:"new_key_last"`
	} `json:"gossip"`
	Sizes []struct {
		Nodes  int     `json:"nodes"`
		Map    float64 `json:"map"`
		Roster float64 `json:"roster"`
		State  float64 `json:"state"`
		Memory float64 `json:"memory"`
		List   float64 `json:"list"`
		Verify float64 `json:"verify"`
	} `json:"sizes"`
	Removals []struct {
		Nodes       int     `json:"nodes"`
		Loss        float64 `json:"loss"`
		Map         float64 `json:"map"`
		Last        float64 `json:"last"`
		MasterBytes float64 `json:"master_bytes"`
		Processor   float64 `json:"processor"`
	} `json:"removals"`
	Renewals []struct {
		Nodes       int     `json:"nodes"`
		Job         float64 `json:"job"`
		Maps        int     `json:"maps"`
		MasterBytes float64 `json:"master_bytes"`
		Processor   float64 `json:"processor"`
		Delays      []struct {
			Revoked string  `json:"revoked"`
			Phase   string  `json:"phase"`
			Alone   float64 `json:"alone"`
			During  float64 `json:"during"`
		} `json:"delays"`
	} `json:"renewals"`
}

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: curves RESULTS.json FOLDER")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "curves:", err)
		os.Exit(1)
	}
}

func run(from, to string) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}

	var r results
	if err := json.Unmarshal(text, &r); err != nil {
		return fmt.Errorf("%s: %w", from, err)
	}

	for name, c := range r.charts() {
		if err := os.WriteFile(filepath.Join(to, name), c.svg(), 0o644); err != nil {
			return err
		}
	}

	page := filepath.Join(to, "README.rst")
	if text, err = os.ReadFile(page); err != nil {
		return err
	}

	for name, t := range r.tables() {
		if text, err = t.put(text, name); err != nil {
			return fmt.Errorf("%s: %w", page, err)
		}
	}
	return os.WriteFile(page, text, 0o644)
}

// charts returns the charts to draw, keyed by file name.
func (r *results) charts() map[string]*chart {
	last := &chart{title: "until the last node refuses a demoted one", unit: "s"}
	traffic := &chart{title: "traffic of one node for a demotion", unit: "KB"}
	work := &chart{title: "processor time of the master", unit: "s"}
	room := &chart{title: "what the master keeps", unit: "MB"}

	for _, v := range r.Revocations {
		if v.Way == "push" || v.Way == "gossip" {
			last.add(fmt.Sprintf("%s, %.0f %% loss", v.Way, 100*v.Loss), v.Nodes, v.Last)
		}
		if v.Way == "push" && v.Loss == 0 {
			traffic.add("without loss", v.Nodes, v.Bytes/1e3)
			work.add("demotion", v.Nodes, v.Processor)
		}
	}

	for _, s := range r.Sizes {
		work.add("verify", s.Nodes, s.Verify)
		room.add("memory", s.Nodes, s.Memory/1e6)
		room.add("state", s.Nodes, s.State/1e6)
		room.add("roster", s.Nodes, s.Roster/1e6)
	}

	return map[string]*chart{"scale-time.svg": last, "scale-traffic.svg": traffic, "scale-work.svg": work, "scale-room.svg": room}
}
