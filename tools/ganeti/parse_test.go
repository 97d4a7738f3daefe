package ganeti

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
)

const (
	configSecret = "s3cr3t"
	idPrefix     = "6a0e7c1e-0000-4000-8000-00000000000"
)

var sampleConfig = strings.NewReplacer("@", idPrefix, "SECRET", configSecret).Replace(`{"version": 3000000, "serial_no": 42,
"cluster": {"uuid": "@0", "cluster_name": "cluster.example.com", "master_node": "@2", "modify_ssh_setup": true,
 "ssh_key_type": "rsa", "ssh_key_bits": 2048, "rsahostkeypub": "AAAA", "dsahostkeypub": null, "serial_no": 7,
 "candidate_certs": {"@2": "AB:CD"}, "ndparams": {"ssh_port": 2201, "oob_program": ""},
 "osparams_private_cluster": {"debian": {"password": "SECRET"}}},
"nodegroups": {"@8": {"ndparams": {}}, "@9": {"ndparams": {"ssh_port": 2202}}},
"nodes": {
 "@1": {"name": "c.example.com", "primary_ip": "192.0.2.1", "secondary_ip": "192.0.2.1", "group": "@8", "ndparams": {},
  "master_candidate": false, "master_capable": false, "offline": true, "drained": false},
 "@2": {"name": "b.example.com", "primary_ip": "192.0.2.2", "secondary_ip": "198.51.100.2", "group": "@9", "ndparams": {},
  "master_candidate": true, "master_capable": true, "offline": false, "drained": false},
 "@3": {"name": "a.example.com", "primary_ip": "2001:db8::3", "group": "@9", "ndparams": {"ssh_port": 2203},
  "master_candidate": false, "master_capable": true, "offline": false, "drained": true}},
"disks": {"@7": {"logical_id": ["@1", "@2", 11000, 0, 0, "SECRET"]}}}`)

func TestParseConfig(t *testing.T) {
	addr := netip.MustParseAddr
	want := Config{
		UUID: idPrefix + "0", Name: "cluster.example.com", Serial: 42, Master: "b.example.com", ModifySSHSetup: true,
		SSHKeyType: "rsa", SSHKeyBits: 2048, HostKeys: []string{"ssh-rsa AAAA"}, CandidateCerts: map[string]string{idPrefix + "2": "AB:CD"},
		Nodes: []Node{
			{UUID: idPrefix + "3", Name: "a.example.com", Address: addr("2001:db8::3"), SSHPort: 2203, MasterCapable: true, Drained: true},
			{UUID: idPrefix + "2", Name: "b.example.com", Address: addr("192.0.2.2"), Secondary: addr("198.51.100.2"), SSHPort: 2202, Candidate: true, MasterCapable: true},
			{UUID: idPrefix + "1", Name: "c.example.com", Address: addr("192.0.2.1"), SSHPort: 2201, Offline: true},
		},
	}
	if got, err := ParseConfig([]byte(sampleConfig)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func TestParseConfigRefuses(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{`"serial_no": 42`, `"serial_no": "s3cr3t"`, "unexpected value at byte"},
		{`"serial_no": 42`, `"serial": 42`, "serial_no"},
		{`"s3cr3t"]`, `s3cr3t]`, "invalid JSON at byte"},
		{`"cluster.example.com"`, `"s3cr3t !"`, "cluster_name"},
		{`"modify_ssh_setup": true,`, ``, "modify_ssh_setup"},
		{`"rsa"`, `"../s3cr3t"`, "ssh_key_type"},
		{`"AAAA"`, `"s3cr3t !"`, "base64"},
		{`"master_node": "6`, `"master_node": "7`, "master_node"},
		{`"a.example.com"`, `"-oProxyCommand=s3cr3t"`, "not a valid host name"},
		{`"a.example.com"`, `"B.example.com"`, "two nodes"},
		{`"2001:db8::3"`, `"fe80::3%s3cr3t"`, "address of a.example.com"},
		{`"master_candidate": true,`, ``, "flag of b.example.com"},
		{`2203`, `70000`, "unexpected value"},
	} {
		_, err := ParseConfig([]byte(strings.Replace(sampleConfig, c.old, c.new, 1)))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), configSecret) {
			t.Errorf("%s: got %v, want %q", c.new, err, c.want)
		}
	}
}

// FuzzParseConfig replaces a part of a configuration that is too short to move the secret into a member that
// is read. The secret must not get out, and what is accepted must be safe as an argument of ssh.
func FuzzParseConfig(f *testing.F) {
	f.Add(uint16(0), uint8(0), "")
	f.Add(uint16(strings.Index(sampleConfig, configSecret)-1), uint8(1), "")
	f.Add(uint16(strings.Index(sampleConfig, "b.example")), uint8(1), "-x y")
	f.Fuzz(func(t *testing.T, at uint16, cut uint8, insert string) {
		from := min(int(at), len(sampleConfig))
		cfg, err := ParseConfig([]byte(sampleConfig[:from] + insert + sampleConfig[min(from+int(cut%32), len(sampleConfig)):]))
		if shown := fmt.Sprint(cfg, err); strings.Contains(shown, configSecret) && !strings.ContainsAny(insert, `"s3S`) {
			t.Fatalf("the secret is in %s", shown)
		}
		if err != nil {
			return
		}
		if !slices.ContainsFunc(cfg.Nodes, func(n Node) bool { return n.Name == cfg.Master }) {
			t.Errorf("the master is no node: %+v", cfg)
		}
		for i, n := range cfg.Nodes {
			if n.Name.Check() != nil || !n.Address.IsValid() || n.SSHPort == 0 || i > 0 && cfg.Nodes[i-1].Name >= n.Name {
				t.Errorf("node %d of %+v", i, cfg)
			}
		}
	})
}
