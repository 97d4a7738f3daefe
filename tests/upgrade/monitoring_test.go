package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/tests/harness/promql"
)

// fetchPage prints a page of a daemon; a minimal system has no other client for HTTP.
const fetchPage = `exec 3<>"/dev/tcp/$1/$2" && printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3 && cat <&3`

// grants gives every node a certificate, which has metrics.
const grants = "[authority.services]\n[grant.db]\nto = ['all']\ncertificate = 'services'\nuse = ['server']\n"

// mayBeAbsent lists the metrics that the daemons of a healthy cluster need not export.
var mayBeAbsent = []string{
	"ALERTS",                                // made by Prometheus
	"rolekey_rpc_refusals_total",            // needs a refusal
	"rolekey_node_unhealthy",                // needs a fault
	"rolekey_last_backup_timestamp_seconds", // needs a backup by the current master
}

// isWatched: the daemons export all that the alerts and the dashboard ask for.
func (c *lab) isWatched() error {
	queries, err := promql.Queries("../..")
	if err != nil {
		return err
	}
	master := c.master()
	address, err := c.on(master, "gnt-node", "list", "--no-headers", "-o", "address", master)
	if err != nil {
		return err
	}
	var pages strings.Builder
	for _, port := range []string{"1814", "1815"} {
		page, err := c.on(master, "bash", "-c", fetchPage, "bash", strings.TrimSpace(address), port)
		if err != nil {
			return err
		}
		pages.WriteString(page)
	}
	for _, q := range queries {
		for _, s := range q.Series() {
			if slices.Contains(mayBeAbsent, s.Metric) {
				continue
			}
			if missing := s.Missing(pages.String()); missing != "" {
				return fmt.Errorf("%s needs %s, which no daemon exports", q.Where, missing)
			}
		}
	}
	return nil
}
