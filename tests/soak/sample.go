package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"rolekey/internal/monitor"
	"rolekey/internal/paths"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// figure is one thing that must not grow.
type figure struct {
	name  string
	share float64 // growth in the last half that is still noise, relative and absolute
	slack float64
}

// The figures are sums of all nodes, except the numbers of maps and snapshots, which are the largest
// number on one node. Memory is judged by the live heap, because resident memory also counts garbage and
// the program's file.
const (
	nodedHeap = iota
	masterdHeap
	goroutines
	files
	disk
	logs // bytes for each role change
	authorities
	recent
	snapshots
	count
)

var figures = [count]figure{
	nodedHeap:   {"noded heap MiB", 0.05, 4},
	masterdHeap: {"masterd heap MiB", 0.05, 4},
	goroutines:  {"goroutines", 0.02, 10},
	files:       {"open files", 0.02, 10},
	disk:        {"disk MiB", 0.05, 1},
	logs:        {"log KiB/change", 0.10, 1},
	authorities: {"authorities", 0, 0},
	recent:      {"recent maps", 0, 1},
	snapshots:   {"snapshots", 0, 1},
}

const liveHeapMetric = "rolekey_live_heap_bytes"

// sample holds all figures at one moment.
type sample [count]float64

// logged is the size of all logs, and the number of changes, at the last sample.
var logged struct{ bytes, changes float64 }

// take reads the figures of all daemons.
func take(ctx context.Context, c *kit.Cluster, changes int) (s sample, err error) {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return s, err
	}
	var written float64
	for _, n := range nodes {
		for _, d := range []struct {
			port uint16
			heap int
		}{{monitor.NodedPort, nodedHeap}, {monitor.MasterdPort, masterdHeap}} {
			if err := s.daemon(ctx, n, d.port, d.heap); err != nil {
				return s, fmt.Errorf("%s: %w", n.Name, err)
			}
		}
		at := paths.Layout{Root: n.Root}
		stored, spare := measureSnapshots(at)
		s[snapshots] = max(s[snapshots], stored)
		s[disk] += (folderSize(at.StateDir()) - spare) / (1 << 20)
		written += folderSize(at.LogDir()) + folderSize(n.Log(lab.Noded)) + folderSize(n.Log(lab.Masterd))
		a, r := chain(at)
		s[authorities], s[recent] = max(s[authorities], a), max(s[recent], r)
	}
	if n := float64(changes) - logged.changes; n > 0 && logged.changes > 0 {
		s[logs] = (written - logged.bytes) / 1024 / n
	}
	logged.bytes, logged.changes = written, float64(changes)
	return s, nil
}

// daemon adds what a daemon says about itself.
func (s *sample) daemon(ctx context.Context, n lab.Node, port uint16, heap int) error {
	addr, err := netip.ParseAddr(n.Address)
	if err != nil {
		return err
	}
	m, err := metrics(ctx, netip.AddrPortFrom(addr, port))
	if err != nil {
		return err
	}
	s[heap] += m[liveHeapMetric] / (1 << 20)
	s[goroutines] += m["rolekey_goroutines"]
	s[files] += m["process_open_fds"]
	return nil
}

func metrics(ctx context.Context, at netip.AddrPort) (map[string]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+at.String()+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	out := map[string]float64{}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		if name, value, ok := strings.Cut(lines.Text(), " "); ok {
			if v, err := strconv.ParseFloat(value, 64); err == nil {
				out[name] = v
			}
		}
	}
	if _, ok := out[liveHeapMetric]; !ok {
		return nil, errors.Join(fmt.Errorf("%s tells no metrics", at), lines.Err())
	}
	return out, nil
}

// folderSize adds up the files in a folder, or returns the size of a file. Files that
// disappear meanwhile do not count.
func folderSize(path string) (bytes float64) {
	_ = filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil // it has disappeared
		}
		if info, err := d.Info(); err == nil {
			bytes += float64(info.Size())
		}
		return nil
	})
	return bytes
}

// measureSnapshots returns the number of a node's snapshots, and the size of all but the largest. That
// size is left out of the disk's figure, because each voter adds its second snapshot at a random time
// in the first quarter of an hour. The number reveals snapshots that are never deleted.
func measureSnapshots(at paths.Layout) (number, spareBytes float64) {
	files, _ := filepath.Glob(filepath.Join(at.SnapshotDir(), "*.snap")) // the pattern is valid
	var total, largest float64
	for _, file := range files {
		size := folderSize(file)
		total, largest = total+size, max(largest, size)
	}
	return float64(len(files)), total - largest
}

// chain counts the maps that a node keeps: those that changed the authority, and others.
func chain(at paths.Layout) (authorities, recent float64) {
	entries, _ := os.ReadDir(filepath.Join(at.MapDir(), "chain")) // missing: none
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), "-authority.json") {
			authorities++
		} else {
			recent++
		}
	}
	return authorities, recent
}

func header() string {
	line := "minutes"
	for _, f := range figures {
		line += fmt.Sprintf("%17s", f.name)
	}
	return line
}

func (s sample) line(at time.Duration) string {
	line := fmt.Sprintf("%7.1f", at.Minutes())
	for _, v := range s {
		line += fmt.Sprintf("%17.1f", v)
	}
	return line
}
