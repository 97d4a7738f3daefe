package clusterwide

import "testing"

func TestFullName(t *testing.T) {
	const hosts = "# 192.0.2.1 node1.old.example\n127.0.0.1\tlocalhost\n127.0.1.1 Node1.example.com node1 # node1.remark\n192.0.2.12 node12.example.com node12\n"
	for host, want := range map[string]string{
		"node1": "Node1.example.com", "node12": "node12.example.com", "node": "node", "node1.other": "node1.other", "localhost": "localhost",
	} {
		if got := fullName(host, hosts); got != want {
			t.Errorf("%s is %s, want %s", host, got, want)
		}
	}
}
