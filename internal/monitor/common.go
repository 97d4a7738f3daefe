package monitor

import (
	"runtime"
	"runtime/metrics"
	"time"

	"rolekey/cluster"
	"rolekey/internal/buildinfo"
)

// Public metrics of both daemons.
var (
	mapEpoch   = Gauge("rolekey_map_epoch", "Epoch of the candidate map in force, a number that increases with each recovery of the cluster; 0 without a map.")
	mapVersion = Gauge("rolekey_map_version", "Version of the candidate map in force; 0 without a map.")
	mapFresh   = Gauge("rolekey_map_fresh", "1 while the map lease is valid, 0 if the candidate map is stale.")
)

// Other metrics of both daemons.
var (
	buildInfo   = Gauge("rolekey_build_info", "Always 1; the label is the version of the program.", "version")
	features    = Gauge("rolekey_features", "Highest feature level (set of data formats) that this program supports.")
	mapAge      = Gauge("rolekey_map_age_seconds", "Time since the voters last confirmed the candidate map; normally at most a third of the map lease.")
	mapForks    = Gauge("rolekey_map_forks", "Number of stored pairs of conflicting candidate maps, which are evidence of an attack.")
	refusals    = Counter("rolekey_rpc_refusals_total", "Calls refused since the daemon started, by error code.", "reason")
	certificate = Gauge("rolekey_certificate_expiry_timestamp_seconds",
		`When a certificate in use expires. The label says which one: "server" or "identity" on noded, "candidate" or "ca" on masterd.`,
		"kind")
	goroutines = Gauge("rolekey_goroutines", "Number of goroutines in the daemon, which should stay about constant.")
	liveHeap   = Gauge("rolekey_live_heap_bytes",
		"Heap memory that the last garbage collection found in use; 0 before the first one. Unlike resident memory, it excludes garbage and the program's file.")
	auditLost = Counter("rolekey_audit_lines_lost_total", "Lines of the audit log that could not be written.")
)

var (
	publicDescs = []Desc{mapEpoch, mapVersion, mapFresh}
	commonDescs = []Desc{buildInfo, features, mapAge, mapForks, refusals, certificate, goroutines, liveHeap, auditLost}
)

// Common holds the values of the metrics that both noded and masterd export. Version, Fresh and Age
// describe the candidate map. If there is no map, Version is zero and the age metric is omitted.
type Common struct {
	Version      cluster.Version
	Fresh        bool
	Age          time.Duration
	Forks        int
	Refusals     map[string]int64
	Certificates map[string]time.Time // expiry time of each kind of certificate
	AuditLost    int64
}

// public reports the metrics that any client may see, because GET /v1/health already makes their values
// public.
func (c *Common) public(add Add) {
	add(mapEpoch, float64(c.Version.Epoch))
	add(mapVersion, float64(c.Version.Version))
	add(mapFresh, Bool(c.Fresh))
}

func (c *Common) local(add Add) {
	add(buildInfo, 1, buildinfo.Version())
	add(features, cluster.FeatureLevel)
	add(goroutines, float64(runtime.NumGoroutine()))
	add(liveHeap, float64(readLiveHeap()))
	add(auditLost, float64(c.AuditLost))

	for reason, n := range c.Refusals {
		add(refusals, float64(n), reason)
	}
	for kind, end := range c.Certificates {
		add(certificate, float64(end.Unix()), kind)
	}

	add(mapForks, float64(c.Forks))
	if !c.Version.IsZero() {
		add(mapAge, c.Age.Seconds())
	}
}

// readLiveHeap returns the bytes that the last garbage collection found in use. It starts no collection.
func readLiveHeap() uint64 {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()
}
