package floors

import (
	"slices"
	"strings"
)

// floor is one level of the architecture. Packages may import only lower levels.
type floor struct {
	level   int
	folders []string
}

// floors lists the levels. The first folder in a package's path determines its level.
var floors = []floor{
	{6, []string{"tests"}},
	{5, []string{"tools"}},
	{4, []string{"noded", "masterd"}},
	{3, []string{"rpc"}},
	{2, []string{"candmap", "sshkeys", "pki", "seal"}},
	{1, []string{"cluster"}},
}

// internalLevel is the level of internal/. Every package may import internal packages.
// These may import only cluster and other internal packages.
const internalLevel = 0

// sideways lists the allowed imports between packages of the same level, each with its
// reason.
var sideways = map[[2]string]string{}

// upwards lists the imports of a higher level that the tests of a package may have, each with its reason.
var upwards = map[[2]string]string{
	{"tools/internal/ganeti/rolesync", "tests/vcluster"}: "it needs real daemons in virtual time, and Go lets no package below tests import it",
	{"tools/internal/ganeti/release", "tests/vcluster"}:  "it needs real daemons in virtual time, and Go lets no package below tests import it",
}

// inside lists, for each package below the folders named here, the other packages of that
// folder that it may import. The package of the folder itself connects them: it may
// import all of them, and none of them may import it.
var inside = map[string]map[string][]string{
	"noded": {
		"noded/entry":                 {"noded/identity"},
		"noded/evict":                 {"noded/identity"},
		"noded/grantfiles":            {},
		"noded/hooks":                 {},
		"noded/hookstest":             {},
		"noded/hostkeys":              {"noded/identity", "noded/sshd", "noded/sshprobe"},
		"noded/identity":              {},
		"noded/internal/burst":        {},
		"noded/internal/deny":         {},
		"noded/internal/filewatch":    {},
		"noded/internal/handshake":    {},
		"noded/internal/keyhistory":   {},
		"noded/internal/keysearch":    {"noded/processes", "noded/sshd", "noded/sshprobe"},
		"noded/internal/machinecheck": {"noded/processes", "noded/report", "noded/sshd", "noded/sshfiles"},
		"noded/internal/systemd":      {"noded/processes"},
		"noded/localmasterd":          {},
		"noded/logins":                {"noded/internal/systemd", "noded/processes"},
		"noded/masterip":              {},
		"noded/news":                  {},
		"noded/overruled":             {},
		"noded/processes":             {},
		"noded/reach":                 {"noded/identity", "noded/internal/keysearch", "noded/rootkey", "noded/sshd", "noded/sshfiles", "noded/sshprobe"},
		"noded/report":                {},
		"noded/rolekeys":              {"noded/identity", "noded/rootkey"},
		"noded/rootkey":               {},
		"noded/services":              {"noded/internal/handshake", "noded/units"},
		"noded/ssconf":                {"noded/internal/burst"},
		"noded/sshcommand":            {"noded/internal/systemd", "noded/processes", "noded/sshd", "noded/sshprobe"},
		"noded/sshd":                  {"noded/internal/systemd", "noded/processes"},
		"noded/sshdtest":              {},
		"noded/sshfiles":              {"noded/internal/burst", "noded/internal/keyhistory", "noded/processes", "noded/sshcommand", "noded/sshd"},
		"noded/sshprobe":              {},
		"noded/units":                 {"noded/internal/filewatch", "noded/internal/handshake", "noded/internal/systemd"},
		"noded/upkeep":                {"noded/internal/filewatch", "noded/logins", "noded/sshd", "noded/sshfiles"},
	},
	"masterd": {
		"masterd/backup":                  {"masterd/state"},
		"masterd/bootstrap":               {"masterd/consensus", "masterd/signer", "masterd/state", "masterd/vault"},
		"masterd/bootstrap/bootstraptest": {"masterd/bootstrap", "masterd/state", "masterd/state/statetest", "masterd/vault"},
		"masterd/consensus":               {"masterd/state"},
		"masterd/hooks":                   {"masterd/opcode", "masterd/state"},
		"masterd/internal/redact":         {"masterd/opcode", "masterd/state"},
		"masterd/internal/access":         {"masterd/internal/health", "masterd/internal/restarts", "masterd/rapi/wire", "masterd/state"},
		"masterd/internal/callerror":      {"masterd/internal/health"},
		"masterd/internal/health":         {"masterd/internal/restarts", "masterd/state"},
		"masterd/internal/verdict":        {"masterd/internal/health", "masterd/internal/redact", "masterd/internal/restarts", "masterd/opcode", "masterd/state"},
		"masterd/internal/voterclocks":    {"masterd/state"},
		"masterd/internal/losses":         {"masterd/state"},
		"masterd/internal/ops":            {"masterd/hooks", "masterd/internal/losses", "masterd/opcode", "masterd/rapi/wire", "masterd/roles", "masterd/state"},
		"masterd/internal/required":       {"masterd/hooks", "masterd/internal/access", "masterd/internal/rotation", "masterd/state"},
		"masterd/internal/restarts":       {"masterd/state"},
		"masterd/internal/rotation":       {"masterd/internal/health", "masterd/internal/restarts", "masterd/state"},
		"masterd/internal/rotator":        {"masterd/internal/restarts", "masterd/internal/rotation", "masterd/opcode", "masterd/roles", "masterd/state"},
		"masterd/internal/sessions":       {"masterd/rapi/wire", "masterd/state"},
		"masterd/internal/engine": {
			"masterd/hooks", "masterd/internal/access", "masterd/internal/health", "masterd/internal/ops", "masterd/internal/rotation",
			"masterd/internal/rotator", "masterd/opcode", "masterd/roles", "masterd/state",
			"masterd/verify",
		},
		"masterd/internal/ops/accessops": {
			"masterd/internal/access", "masterd/internal/engine", "masterd/internal/health", "masterd/internal/losses", "masterd/internal/ops", "masterd/internal/ops/directops", "masterd/internal/ops/grantops", "masterd/internal/ops/nodekeys",
			"masterd/internal/ops/nodeops", "masterd/internal/ops/rotateops", "masterd/opcode", "masterd/rapi/wire",
			"masterd/roles", "masterd/state",
		},
		"masterd/internal/ops/clusterops": {
			"masterd/internal/engine", "masterd/internal/ops", "masterd/internal/ops/nodekeys", "masterd/internal/ops/nodeops",
			"masterd/internal/ops/rotateops", "masterd/opcode", "masterd/rapi/wire", "masterd/roles",
			"masterd/state", "masterd/verify",
		},
		"masterd/internal/ops/directops": {"masterd/internal/losses", "masterd/internal/ops", "masterd/internal/restarts", "masterd/internal/rotation", "masterd/rapi/wire", "masterd/state"},
		"masterd/internal/ops/grantops": {
			"masterd/internal/access", "masterd/internal/engine", "masterd/internal/ops", "masterd/internal/restarts",
			"masterd/internal/rotation", "masterd/opcode", "masterd/state",
		},
		"masterd/internal/ops/nodekeys": {
			"masterd/internal/engine", "masterd/roles", "masterd/state",
		},
		"masterd/internal/ops/nodeops": {
			"masterd/internal/engine", "masterd/internal/losses", "masterd/internal/ops", "masterd/internal/ops/grantops", "masterd/internal/ops/nodekeys",
			"masterd/internal/ops/rotateops", "masterd/opcode", "masterd/rapi/wire", "masterd/roles",
			"masterd/state",
		},
		"masterd/internal/ops/rotateops": {
			"masterd/internal/engine", "masterd/internal/ops", "masterd/internal/ops/grantops", "masterd/internal/ops/nodekeys",
			"masterd/internal/restarts", "masterd/internal/rotation", "masterd/internal/rotator", "masterd/opcode", "masterd/rapi/wire",
			"masterd/roles", "masterd/state",
		},
		"masterd/internal/jobtable": {
			"masterd/internal/engine", "masterd/internal/ops/accessops", "masterd/internal/ops/clusterops", "masterd/internal/ops/grantops",
			"masterd/internal/ops/nodeops", "masterd/internal/ops/rotateops",
			// For its tests:
			"masterd/hooks", "masterd/internal/access", "masterd/internal/ops", "masterd/internal/ops/nodekeys", "masterd/internal/rotation",
			"masterd/internal/rotator", "masterd/opcode", "masterd/rapi/wire", "masterd/roles", "masterd/state", "masterd/verify",
		},
		"masterd/jobs": {
			"masterd/internal/jobtable", "masterd/internal/required",
			"masterd/hooks", "masterd/internal/access", "masterd/internal/engine", "masterd/internal/ops",
			"masterd/internal/ops/accessops", "masterd/internal/ops/clusterops", "masterd/internal/ops/grantops", "masterd/internal/ops/nodekeys",
			"masterd/internal/ops/nodeops", "masterd/internal/ops/rotateops", "masterd/internal/rotation", "masterd/internal/rotator",
			"masterd/opcode", "masterd/rapi/wire", "masterd/roles", "masterd/state", "masterd/verify",
		},
		"masterd/keyserver": {"masterd/state"},
		"masterd/leader": {
			"masterd/internal/callerror", "masterd/consensus", "masterd/hooks", "masterd/internal/access", "masterd/internal/engine",
			"masterd/internal/health", "masterd/internal/ops", "masterd/internal/required", "masterd/internal/restarts",
			"masterd/internal/rotation", "masterd/internal/rotator", "masterd/internal/jobtable", "masterd/opcode",
			"masterd/internal/ops/nodekeys", "masterd/internal/ops/rotateops",
			"masterd/internal/voterclocks", "masterd/rapi/wire", "masterd/roles", "masterd/signer", "masterd/state",
			"masterd/verify",
		},
		"masterd/lock":             {},
		"masterd/opcode":           {},
		"masterd/peers":            {"masterd/consensus", "masterd/signer", "masterd/state"},
		"masterd/query":            {"masterd/opcode", "masterd/rapi/wire"},
		"masterd/rapi":             {"masterd/internal/health", "masterd/internal/ops", "masterd/internal/ops/directops", "masterd/internal/redact", "masterd/internal/restarts", "masterd/internal/sessions", "masterd/internal/verdict", "masterd/internal/voterclocks", "masterd/opcode", "masterd/query", "masterd/rapi/wire", "masterd/state", "masterd/ui"},
		"masterd/rapi/openapitest": {"masterd/rapi"},
		"masterd/rapi/rapitest":    {"masterd/internal/engine", "masterd/internal/health", "masterd/opcode", "masterd/rapi", "masterd/rapi/wire", "masterd/state", "masterd/state/statetest"},
		"masterd/rapi/wire":        {},
		"masterd/rapiserver":       {"masterd/standing", "masterd/state"},
		"masterd/recovery": {
			"masterd/backup", "masterd/bootstrap", "masterd/consensus", "masterd/signer", "masterd/state", "masterd/vault",
		},
		"masterd/roles":           {"masterd/internal/losses", "masterd/opcode", "masterd/state"},
		"masterd/signer":          {"masterd/consensus", "masterd/state"},
		"masterd/standing":        {},
		"masterd/state":           {"masterd/opcode"},
		"masterd/state/statetest": {"masterd/state"},
		"masterd/ui":              {"masterd/internal/health", "masterd/internal/verdict", "masterd/opcode", "masterd/state"},
		"masterd/vault":           {"masterd/lock"},
		"masterd/verify": {
			"masterd/internal/callerror", "masterd/hooks", "masterd/internal/access", "masterd/internal/health", "masterd/internal/losses", "masterd/internal/required", "masterd/internal/restarts", "masterd/internal/rotation",
			"masterd/opcode", "masterd/rapi/wire", "masterd/roles", "masterd/state",
		},
	},
}

// judgeInside returns why a package must not import another one of its folder, or "".
// Tests may also use the test packages.
func judgeInside(from, to string, test bool) string {
	folder, _, _ := strings.Cut(from, "/")
	rules, ok := inside[folder]
	if !ok || from == folder {
		return ""
	}
	allowed, known := rules[from]
	switch {
	case from == to: // a test outside the package
		return ""
	case !known:
		return "the list named inside in tests/floors/rules.go must tell what " + from + " may import"
	case test && strings.HasSuffix(to, "test"), slices.Contains(allowed, to):
		return ""
	case to == folder:
		return "the packages of a directory do not know the one that connects them"
	}
	return "the list named inside in tests/floors/rules.go does not allow it"
}

// pure lists the packages that must not do I/O or read a clock, and the reason.
var pure = map[string]string{
	"cluster":                   "the domain's words are values",
	"internal/clocks":           "every surface blames the same clock",
	"internal/finding":          "every display shows the same findings",
	"internal/finding/legacy":   "it converts between findings and text",
	"internal/grants":           "every replica and every node must derive the same",
	"internal/settings":         "every replica must check the same",
	"masterd/state":             "every replica must compute the same",
	"masterd/roles":             "the planner maps (state, request, now) to steps",
	"masterd/query":             "a filter maps a row to yes or no",
	"masterd/internal/access":   "the list of remaining access follows from state, reports and time",
	"masterd/internal/health":   "every surface shows the same assessment",
	"masterd/internal/losses":   "what people lose follows from two states and the time",
	"masterd/internal/rotation": "any master must continue a rotation in the same way",
	"masterd/internal/restarts": "a turn follows from state, reports and time",
	"masterd/opcode":            "the state reads operations",
}

// apart lists the packages that import nothing of this module, and the reason.
var apart = map[string]string{
	"tests/chaos/judge": "a mistake that it shared with the product would find nothing",
}

// impureImports lists the packages that a pure package must not import.
var impureImports = map[string]bool{
	"net": true, "net/http": true, "os": true, "os/exec": true, "io/fs": true, "io/ioutil": true, "syscall": true,
	"golang.org/x/sys/unix": true, "math/rand": true, "math/rand/v2": true,
}

// impureCalls lists the functions that a pure package must not call.
var impureCalls = map[string]bool{
	"time.Now": true, "time.Since": true, "time.Until": true, "time.Sleep": true, "time.After": true,
	"time.NewTimer": true, "time.NewTicker": true, "time.Tick": true, "time.AfterFunc": true,
}

// Limits of size.
const (
	maxFileLines = 500
	maxFuncLines = 60
)

// levelOf returns the level of a package, given its path in the module; ok is false for
// an unknown folder.
func levelOf(pkg string) (level int, ok bool) {
	top, _, _ := strings.Cut(pkg, "/")
	if top == "internal" {
		return internalLevel, true
	}
	for _, f := range floors {
		for _, folder := range f.folders {
			if folder == top {
				return f.level, true
			}
		}
	}
	return 0, false
}

// judge returns why one package must not import another, or "". Tests may import packages
// of their own level.
func judge(from, to string, test bool) string {
	fromTop, _, _ := strings.Cut(from, "/")
	toTop, _, _ := strings.Cut(to, "/")
	fromLevel, fromOK := levelOf(from)
	toLevel, toOK := levelOf(to)
	switch {
	case !fromOK:
		return "its directory belongs to no floor; see tests/floors/rules.go"
	case !toOK:
		return "the imported directory belongs to no floor; see tests/floors/rules.go"
	case toTop == "internal":
		return ""
	case fromTop == toTop:
		return judgeInside(from, to, test)
	case fromTop == "internal" && toTop != "cluster":
		return "internal packages are importable by all, so they import at most cluster and internal"
	case fromTop == "internal":
		return ""
	case toLevel > fromLevel && (!test || upwards[[2]string{from, to}] == ""):
		return "imports point down only, and this one points up"
	case toLevel == fromLevel && !test && sideways[[2]string{from, to}] == "":
		return "packages of one floor do not know each other"
	}
	return ""
}
