package query

import (
	"cmp"
	"strings"
	"time"

	"rolekey/masterd/rapi/wire"
)

// Nodes defines the fields of a node that lists can show and filter on.
var Nodes = newTable(append(nodeFields, ganetiNodeFields...))

type node = wire.Node

var nodeFields = []Field[node]{
	{Name: "uuid", Title: "UUID", Doc: "UUID, stable for ever", Cell: always(func(n node) any { return n.UUID })},
	{Name: "name", Title: "Node", Doc: "Full name", Cell: nodeName},
	{
		Name: "role", Title: "Role", Doc: "Role in a word; in a filter also Ganeti's letter M, C, R, D or O",
		Cell: nodeRole, Wire: func(n node) any { return n.Role },
	},
	{Name: "role_code", Title: "RoleCode", Doc: "Role as Ganeti's letter: M, C, R, D or O", Cell: always(func(n node) any { return n.Role })},
	{Name: "address", Title: "Address", Doc: "First address", Cell: always(func(n node) any { return n.PIP })},
	{
		Name: "master_candidate", Title: "MasterC", Kind: KindBool,
		Doc: "Whether it is a candidate (the master is one)", Cell: always(func(n node) any { return n.MasterCandidate }),
	},
	{Name: "drained", Title: "Drained", Kind: KindBool, Doc: "Whether it is drained", Cell: always(func(n node) any { return n.Drained })},
	{Name: "offline", Title: "Offline", Kind: KindBool, Doc: "Whether it is set offline", Cell: always(func(n node) any { return n.Offline })},
	{
		Name: "master_capable", Title: "MasterCapable", Kind: KindBool,
		Doc: "Whether it may become a candidate", Cell: always(func(n node) any { return n.MasterCapable }),
	},
	{Name: "vm_capable", Title: "VMCapable", Kind: KindBool, Doc: "Whether it may host instances", Cell: always(func(n node) any { return n.VMCapable })},
	{Name: "voter", Title: "Voter", Kind: KindBool, Doc: "Whether it votes and signs maps", Cell: always(func(n node) any { return n.Voter })},
	{
		Name: "map_version", Title: "MapVersion", Kind: KindNumber,
		Doc: "Version of the map that it last confirmed to the master", Cell: zeroUntilReported(func(n node) any { return n.MapVersion }),
	},
	{
		Name: "map_epoch", Title: "MapEpoch", Kind: KindNumber,
		Doc: "Epoch of the map that it last confirmed to the master", Cell: zeroUntilReported(func(n node) any { return n.MapEpoch }),
	},
	{Name: "addresses", Title: "Addresses", Kind: KindList, Doc: "All addresses", Cell: nodeAddresses},
	{
		Name: "fresh", Title: "Fresh", Kind: KindBool, Doc: "Whether its map is fresh, as far as the master knows",
		Cell: nullUntilReported(func(n node) any { return n.Fresh }),
	},
	{
		Name: "reachable", Title: "Reachable", Kind: KindBool,
		Doc: "Whether it answered the master's last call", Cell: nullUntilReported(func(n node) any { return n.Reachable }),
	},
	{
		Name: "locked", Title: "Locked", Kind: KindBool,
		Doc: "Whether it is a master candidate that waits to be unlocked", Cell: nullUntilReported(func(n node) any { return n.Locked }),
	},
	{Name: "health", Title: "Health", Doc: "Its worst condition in a word, such as unreachable or locked; ok if it has none", Cell: nodeHealth},
	{
		Name: "isolation", Title: "Isolation", Doc: "none, confirmed, complete or ending; only complete allows scopes",
		Cell: always(func(n node) any { return cmp.Or(n.Isolation, "none") }),
	},
	{Name: "joined", Title: "Joined", Kind: KindBool, Doc: "Whether it has used its identity certificate", Cell: always(func(n node) any { return n.Joined })},
	{Name: "incarnation", Title: "Incarnation", Kind: KindNumber, Doc: "How often it was admitted", Cell: always(func(n node) any { return n.Incarnation })},
	{Name: "pip", Title: "PrimaryIP", Doc: "First address, by Ganeti's name", Cell: always(func(n node) any { return n.PIP })},
	{Name: "sip", Title: "SecondaryIP", Doc: "Secondary address, by Ganeti's name", Cell: always(func(n node) any { return n.SIP })},
	{Name: "master", Title: "IsMaster", Kind: KindBool, Doc: "Whether it is the master", Cell: always(func(n node) any { return n.Role == "M" })},
	{Name: "tags", Title: "Tags", Kind: KindList, Doc: "Tags", Cell: always(func(n node) any { return n.Tags })},
	{Name: "serial_no", Title: "SerialNo", Kind: KindNumber, Doc: "How often its record was changed", Cell: always(func(n node) any { return n.SerialNo })},
	{
		Name: "ctime", Title: "CTime", Kind: KindTime, Doc: "When it was added",
		Cell: always(func(n node) any { return seconds(n.CTime) }), Wire: func(n node) any { return n.CTime },
	},
	{
		Name: "mtime", Title: "MTime", Kind: KindTime, Doc: "When its record was last changed",
		Cell: always(func(n node) any { return seconds(n.MTime) }), Wire: func(n node) any { return n.MTime },
	},
	{Name: "ndparams", Title: "NodeParameters", Kind: KindOther, Doc: "Node parameters", Cell: always(func(n node) any { return n.NDParams })},
	{Name: "ndp/ssh_port", Title: "SSHPort", Kind: KindNumber, Doc: "Port of its sshd", Cell: always(func(n node) any { return n.Ports.SSH })},
}

// ganetiNodeFields are further node fields that exist for compatibility, because scripts written for
// Ganeti may request them.
var ganetiNodeFields = []Field[node]{
	unsupportedField[node]("group", "Group", KindText, "Node group"),
	unsupportedField[node]("group.uuid", "GroupUUID", KindText, "UUID of the node group"),
	unsupportedField[node]("powered", "Powered", KindBool, "Whether it is thought to be powered on"),
	unsupportedField[node]("custom_ndparams", "CustomNodeParameters", KindOther, "Node parameters of its own"),
	unsupportedField[node]("pinst_cnt", "Pinst", KindNumber, "Number of instances that have it as primary"),
	unsupportedField[node]("sinst_cnt", "Sinst", KindNumber, "Number of instances that have it as secondary"),
	unsupportedField[node]("pinst_list", "PriInstances", KindList, "Instances that have it as primary"),
	unsupportedField[node]("sinst_list", "SecInstances", KindList, "Instances that have it as secondary"),
	unsupportedField[node]("hv_state", "HypervisorState", KindOther, "State of the hypervisor"),
	unsupportedField[node]("disk_state", "DiskState", KindOther, "State of the disks"),
	unsupportedField[node]("bootid", "BootID", KindText, "Identity of the last boot"),
	measured("cnodes", "CNodes", "Number of NUMA domains", func(n node) *int { return n.CNodes }),
	measured("cnos", "CNOs", "Number of processors of the system", func(n node) *int { return n.CNOS }),
	measured("csockets", "CSockets", "Number of processor sockets", func(n node) *int { return n.CSockets }),
	measured("ctotal", "CTotal", "Number of processors", func(n node) *int { return n.CTotal }),
	space("dfree", "DFree", "Free space of the file system with the cluster's state, in MiB", func(n node) *int { return n.DFree }),
	space("dtotal", "DTotal", "Size of the file system with the cluster's state, in MiB", func(n node) *int { return n.DTotal }),
	space("mfree", "MFree", "Memory that programs could have, in MiB", func(n node) *int { return n.MFree }),
	space("mnode", "MNode", "Memory in use, in MiB", func(n node) *int { return n.MNode }),
	space("mtotal", "MTotal", "Memory, in MiB", func(n node) *int { return n.MTotal }),
	unsupportedField[node]("spfree", "SpFree", KindNumber, "Free spindles"),
	unsupportedField[node]("sptotal", "SpTotal", KindNumber, "Spindles"),
}

// nodeName returns the cell with a node's full name. Filters also treat the leading DNS labels as equal
// to the full name, so "node1" matches node1.example.org.
func nodeName(n node) Cell {
	c := Cell{Value: string(n.Name), Name: true}
	for i, r := range string(n.Name) {
		if r == '.' {
			c.Also = append(c.Also, string(n.Name[:i]))
		}
	}
	return c
}

func nodeRole(n node) Cell { return Cell{Value: n.RoleName, Also: []string{n.Role}} }

// nodeHealth returns the cell with a node's health. The cell has no data if the server has not reported it.
func nodeHealth(n node) Cell {
	if n.Health == "" {
		return Cell{Status: StatusNoData}
	}
	return Cell{Value: n.Health}
}

func nodeAddresses(n node) Cell {
	list := make([]string, len(n.Addresses))
	for i, a := range n.Addresses {
		list[i] = a.String()
	}
	return Cell{Value: list, Text: strings.Join(list, ",")}
}

// reportStatus returns the cell status for values that the master learns from the node's answers. It is
// StatusNormal if the node has confirmed a map, and otherwise gives the reason why the values are
// missing.
func reportStatus(n node) Status {
	switch {
	case n.MapVersion > 0:
		return StatusNormal
	case n.Offline:
		return StatusOffline
	}
	return StatusNoData
}

// zeroUntilReported returns the cell function for a number that the node reports to the master. Until the node
// has answered, the cell is marked as missing, but its JSON value is 0 rather than null.
func zeroUntilReported(value func(node) any) func(node) Cell {
	return func(n node) Cell { return Cell{Status: reportStatus(n), Value: value(n)} }
}

// nullUntilReported returns the cell function for a value that depends on the node's answers to the master. Until
// the node has answered, the cell is marked as missing and its JSON value is null.
func nullUntilReported(value func(node) any) func(node) Cell {
	return func(n node) Cell {
		if status := reportStatus(n); status != StatusNormal {
			return Cell{Status: status}
		}
		return Cell{Value: value(n)}
	}
}

// measured returns the definition of a numeric field whose value comes from the node's kernel, such as
// the number of processors.
func measured(name, title, doc string, value func(node) *int) Field[node] {
	return Field[node]{Name: name, Title: title, Kind: KindNumber, Doc: doc, Cell: func(n node) Cell {
		switch v := value(n); {
		case v != nil:
			return Cell{Value: *v}
		case n.Offline:
			return Cell{Status: StatusOffline}
		}
		return Cell{Status: StatusNoData}
	}}
}

// space returns the definition of a field for an amount of memory or disk space in MiB, as reported by
// the node's kernel.
func space(name, title, doc string, value func(node) *int) Field[node] {
	f := measured(name, title, doc, value)
	f.MiB = true
	return f
}

// seconds converts seconds since 1970 to a time. Ganeti uses this format for timestamps other than
// those of jobs.
func seconds(s float64) time.Time { return time.UnixMilli(int64(s * 1000)).UTC() }
