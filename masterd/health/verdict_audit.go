package health

import (
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/finding"
)

const (
	codeAuditUnwritable finding.Code = "audit-unwritable"
	codeLoginsUnseen    finding.Code = "logins-unseen"
)

// listAuditFindings returns a warning for each audit log that cannot be written, and a notice for each node that
// cannot see logins. It leaves out nodes that are offline, evicted or silent, because their last answer may be
// outdated, and the status reports them anyway.
func listAuditFindings(h *Assessment) (list finding.List) {
	for _, n := range h.Nodes {
		c := h.Contacts[n.ID]
		if c.Failed || c.Evicted || n.Has(Offline) {
			continue
		}

		if c.NodedAuditFails {
			list = append(list, describeUnwritableLog(n.Name, "noded"))
		}
		if c.MasterdAuditFails {
			list = append(list, describeUnwritableLog(n.Name, "masterd"))
		}
		list = append(list, describeUnseenLogins(n.Name, c.Unseen)...)
	}
	return list
}

// describeUnwritableLog returns the warning for the audit log of daemon, which is "noded" or "masterd".
func describeUnwritableLog(node cluster.Name, daemon string) finding.Finding {
	var remedies []finding.Remedy
	if daemon == "masterd" { // noded creates its log itself, and may write it whoever owns it
		remedies = append(remedies, finding.RunOnNode(node, "systemd-tmpfiles --create rolekey.conf").
			WithCondition("if the log is missing, or has the wrong owner or mode"))
	}

	return finding.Finding{
		Code:     codeAuditUnwritable,
		Severity: finding.Warning,
		Subjects: finding.AboutNode(node, ""),
		Text:     daemon + " cannot write its audit log; the lines wait in memory, and a restart loses them",
		Remedies: append(remedies,
			finding.RunOnNode(node, "journalctl --unit=rolekey-"+daemon+" --grep='audit log'").WithCondition("to find the cause"),
			finding.GiveAdvice("free or repair the disk of /var/log/rolekey").WithCondition("if it is full or fails"),
			finding.RunOnNode(node, "systemctl restart rolekey-"+daemon).WithCondition("only if /var/log/rolekey itself was deleted"),
		),
	}
}

// describeUnseenLogins returns the notice for a node that cannot see logins because of cause. There is none for a
// site that has chosen to run without systemd or with --no-ssh-setup; a search of the logs still names the gap.
func describeUnseenLogins(node cluster.Name, cause audit.UnseenCause) finding.List {
	showJournald := finding.RunOnNode(node, "systemd-analyze cat-config systemd/journald.conf").WithCondition("to find the setting")
	showSSHD := finding.RunOnNode(node, "grep -ri LogLevel /etc/ssh/sshd_config /etc/ssh/sshd_config.d").WithCondition("to find the setting")
	change := func(advice string) finding.Remedy { return finding.GiveAdvice(advice).WithCondition("then") }

	var reason string
	var remedies []finding.Remedy
	switch cause {
	case "", audit.UnseenNoSystemd, audit.UnseenNoSSHSetup:
		return nil
	case audit.UnseenLogLevel:
		reason = "sshd's LogLevel is below INFO"
		remedies = []finding.Remedy{showSSHD, change("set LogLevel INFO, and reload sshd")}
	case audit.UnseenJournalLevel:
		reason = "journald's MaxLevelStore is below info"
		remedies = []finding.Remedy{showJournald, change("set MaxLevelStore=info, and restart systemd-journald")}
	case audit.UnseenJournalStorage:
		reason = "journald has Storage=none"
		remedies = []finding.Remedy{showJournald, change("set Storage=persistent, and restart systemd-journald")}
	case audit.UnseenJournalLost:
		reason = "the journal loses entries before noded has read them, probably because of SystemMaxUse or RuntimeMaxUse"
		remedies = []finding.Remedy{showJournald, change("give the journal more space, and restart systemd-journald")}
	default: // audit.UnseenNoLine, or a cause of a newer release
		reason = "sshd's lines do not reach the journal, perhaps because of sshd's option -E, LogLevelMax in its unit, " +
			"or journald's RateLimitBurst"
		remedies = []finding.Remedy{
			finding.RunOnNode(node, "systemctl status 'ssh*.service' systemd-journald").WithCondition("to see sshd's options and its latest lines"),
			change("let sshd log to the journal at the level INFO, and log in once"),
		}
	}

	return finding.List{{
		Code:     codeLoginsUnseen,
		Severity: finding.OK,
		Subjects: finding.AboutNode(node, ""),
		Text:     "SSH logins are missing from the audit log: " + reason,
		Remedies: remedies,
	}}
}
