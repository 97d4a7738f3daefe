package check

import (
	"bytes"
	"os"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/bounded"
	"rolekey/internal/paths"
)

// ganetiPorts maps the ports of Ganeti's daemons to the daemons' names. These ports are treated as
// taken whenever Ganeti is installed, because even a stopped daemon needs its port at its next start.
var ganetiPorts = map[port]string{
	{"tcp", 1811}: "ganeti-noded",
	{"udp", 1814}: "ganeti-confd",
	{"tcp", 1815}: "ganeti-mond",
	{"tcp", 5080}: "ganeti-rapi",
}

// HasGaneti reports whether Ganeti's programs are installed. tools/install/ports.sh looks for
// the same files.
func HasGaneti(at paths.Layout) bool {
	for _, prefix := range []string{"/usr", "/usr/local"} {
		for _, file := range []string{"/sbin/ganeti-noded", "/sbin/gnt-instance", "/lib/ganeti/daemon-util"} {
			if _, err := os.Stat(at.In(prefix + file)); err == nil {
				return true
			}
		}
		if isGanetiScript(at.In(prefix + "/sbin/gnt-cluster")) {
			return true
		}
	}
	return false
}

// ReadGanetiMaster returns the name of Ganeti's master according to this machine's ssconf file. It
// returns "" if that file is missing or invalid.
func ReadGanetiMaster(at paths.Layout) cluster.Name {
	const maxSize = 1024
	text, err := atomicfile.ReadPlain(at.In("/var/lib/ganeti/ssconf_master_node"), maxSize)
	if err != nil {
		return ""
	}

	name, err := cluster.ParseName(string(bytes.TrimSpace(text)))
	if err != nil {
		return ""
	}
	return name
}

// isGanetiScript reports whether path is a script that mentions Ganeti. This distinguishes Ganeti's
// gnt-cluster from Rolekey's command of the same name, which is a binary.
func isGanetiScript(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	text, _ := bounded.ReadStart(f, 4096)
	return bytes.HasPrefix(text, []byte("#!")) && bytes.Contains(bytes.ToLower(text), []byte("ganeti"))
}
