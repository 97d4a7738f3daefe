// Package monitor reports the state of a daemon to the programs that watch it. It serves /metrics,
// /healthz and /readyz, notifies systemd, and creates the log.
//
// Clients on this machine see everything, and the clients listed in Config.Clients see all metrics.
// Other clients see only the information that the daemon's GET /v1/health makes public. The package
// keeps no counters itself, but queries the daemon at each scrape. All of the server's resources are
// bounded. If the port is in use, the daemon keeps running, because enforcing revocations must not
// depend on monitoring.
//
// All functions may be used concurrently.
package monitor
