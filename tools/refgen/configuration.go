package main

import (
	"fmt"

	"rolekey/cluster"
)

var defaultPorts = map[string]uint16{
	"ports.noded": cluster.DefaultPorts.Noded, "ports.masterd": cluster.DefaultPorts.Masterd,
	"ports.gossip": cluster.DefaultPorts.Gossip, "ports.rapi": cluster.DefaultPorts.RAPI, "ports.ssh": cluster.DefaultPorts.SSH,
}

func buildConfiguration(src source) *page {
	p := startReference("configuration", "Configuration files", `Two TOML files in /etc/rolekey hold what the
daemons must know before they join a cluster. Everything else is a setting of the whole cluster; see
docs/reference/settings.rst. The files and all their keys are optional, but an unknown key is an error.

After a change, check the file with the daemon's option --check-config, and restart the daemon. Choose
ports before the node joins; see docs/reference.rst#ports. A key such as "ports.rapi" belongs in the
table "[ports]":

  addresses = ["192.0.2.11"]
  [ports]
  rapi = 5443`)
	for _, daemon := range []string{"noded", "masterd"} {
		p.addHeading(daemon+".toml", "=")
		for _, e := range p.requireEntries(src.listFields(daemon, "file", "toml")) {
			remark := ""
			if port, ok := defaultPorts[e.name]; ok {
				remark = fmt.Sprint("default: ", port)
			}
			p.addDefinition(e, remark)
		}
	}
	return p
}
