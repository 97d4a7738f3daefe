package audit

// UnseenCause says why noded could not see the logins of a period. It is the Op of a LoginsUnseen event.
type UnseenCause string

// The causes of a LoginsUnseen event.
const (
	UnseenLogLevel       UnseenCause = "log-level"       // sshd's LogLevel is below INFO
	UnseenJournalLevel   UnseenCause = "journal-level"   // journald's MaxLevelStore is below info
	UnseenJournalStorage UnseenCause = "journal-storage" // journald stores no entries
	UnseenNoLine         UnseenCause = "no-line"         // a login had no line in the journal, for an unknown reason
	UnseenJournalLost    UnseenCause = "journal-lost"    // the journal no longer has a period that noded had not read
	UnseenNoSystemd      UnseenCause = "no-systemd"      // the machine has no systemd, and so no journal
	UnseenNoSSHSetup     UnseenCause = "no-ssh-setup"    // the cluster was created with --no-ssh-setup
)
