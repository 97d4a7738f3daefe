package install

import (
	"maps"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/masterd"
	"rolekey/noded"
	"rolekey/tests/harness/suite"
)

// TestInstallLeavesGanetiItsPorts: only a new installation beside Ganeti gets other ports, and
// only for settings that the administrator has not made.
func TestInstallLeavesGanetiItsPorts(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, c := range map[string]struct {
		files                map[string]string
		noded, rapi, metrics uint16
	}{
		"new":        {nil, 1821, 5081, 1825},
		"configured": {map[string]string{"/etc/rolekey/noded.toml": "[ports]\nrapi = 443\n[ssh]\nuser = \"root\"", "/etc/rolekey/masterd.toml": `metrics_address = "[::1]:9"`}, 1821, 443, 9},
		"inline":     {map[string]string{"/etc/rolekey/noded.toml": "ports = { noded = 7 }\n"}, 7, 5080, 1825},
		"a node":     {map[string]string{"/var/lib/rolekey/node/identity.json": "{}"}, 1811, 5080, 1815},
	} {
		i := newInstallation(t)
		i.write("/usr/sbin/ganeti-noded", "")
		for path, text := range c.files {
			i.write(path, text)
		}
		said := i.must("install")
		n, nodedErr := noded.LoadConfig(paths.Layout{Root: i.dir})
		m, masterdErr := masterd.LoadConfig(paths.Layout{Root: i.dir})
		if nodedErr != nil || masterdErr != nil || n.Ports.Noded != c.noded || n.Ports.RAPI != c.rapi || m.MetricsAddress.Port() != c.metrics {
			t.Errorf("%s: %+v and %s; %v, %v", name, n.Ports, m.MetricsAddress, nodedErr, masterdErr)
		}
		if strings.Contains(said, "1821") != (name != "a node") {
			t.Errorf("%s: it says\n%s", name, said)
		}
	}
}

func TestUpgradeKeepsPorts(t *testing.T) {
	suite.Require(t, suite.Slow)
	i := newInstallation(t)
	i.must("install")
	before := i.configuration()
	i.write("/usr/sbin/ganeti-noded", "")
	if i.must("install"); !maps.Equal(i.configuration(), before) {
		t.Errorf("the configuration is %q", i.configuration())
	}
}
