package firststeps

import (
	"strings"

	"rolekey/tests/harness/kit"
)

const (
	ciSection = "Apply the file from CI"
	// runCIJob runs the job in an empty home, as a user who has only the repository and the secret.
	runCIJob = `rm -rf /home/ci && install -d -o ci /home/ci && install -m 644 job team.toml ssh_config known_hosts /home/ci && cd /home/ci &&
		runuser -u ci -- env -i HOME=/home/ci PATH=/usr/bin:/bin ROLEKEY_CI_KEY="$(cat /root/.ssh/ci)" sh job`
	nodeUnits = "ssh rolekey-noded rolekey-masterd"
	asErin    = "ssh -F /dev/null -i erin -o BatchMode=yes root@node3.example.com true"
)

// applyTeamFromCI runs the manual's job with the first master, while that node is down, and after it
// has returned as a candidate. At the end, node1 is the master again.
func (n *newcomer) applyTeamFromCI() {
	laptop, first := n.at["admin"], n.at["node1"]
	n.prepareCIJob()
	laptop.Must(n.T, `cp team.toml without-erin && ssh-keygen -q -t ed25519 -N "" -f erin && printf '[admin.erin]\nssh_keys = ["%s"]\n' "$(cat erin.pub)" >>team.toml`)
	laptop.Must(n.T, runCIJob)
	laptop.Must(n.T, asErin)

	first.Must(n.T, "systemctl stop "+nodeUnits)
	n.at["node2"].Await(n.T, "gnt-cluster getmaster | grep '^node[23]'")
	r, err := laptop.Run(n.Context(), "cp without-erin team.toml && "+runCIJob)
	if err != nil || r.Code != 3 || !strings.Contains(r.Stdout+r.Stderr, "node1.example.com") {
		n.Errorf("the job while node1 is down: %+v, %v", r, err)
	}
	n.refused("admin", asErin)

	first.Must(n.T, "systemctl start "+nodeUnits)
	laptop.Await(n.T, "gnt-cluster status --via node2.example.com && gnt-cluster remaining --via node2.example.com")
	laptop.Must(n.T, runCIJob)
	first.Must(n.T, "gnt-cluster master-failover")
	first.Await(n.T, "gnt-cluster status")
}

// prepareCIJob types the manual's commands, and saves its job.
func (n *newcomer) prepareCIJob() {
	page := read(n.T, "../../docs/team-file.rst")
	for _, title := range []string{"Check the file", ciSection} {
		steps, err := kit.Commands(page, title)
		if err != nil {
			n.Fatal(err)
		}
		for len(steps) > 0 {
			steps = n.follow(steps)
		}
	}
	job, err := kit.Block(page, ciSection, "sh")
	if err != nil {
		n.Fatal(err)
	}
	n.at["admin"].Write(n.T, "/root/job", job, 0o644)
	n.at["admin"].Must(n.T, "useradd ci")
}
