package help

// check is a set of checks for the values of an option.
type check int

const (
	once   check = 1 << iota // reject an option given twice with different values, unless it takes a list
	filled                   // reject an empty value
	input                    // the value "-" means standard input, which only one option may read
)

// rule describes which uses of one command-line option are rejected.
type rule struct {
	option  string
	command string // the subcommand to which the rule applies; empty means all
	checks  check

	onceHint string // text appended to the error for a repeated option
	needs    string // another option without which this option has no effect
	excludes string // a boolean option that cannot be combined with this one
	why      string // error text, after "--option ", if rule.needs or rule.excludes is violated
}

var rules = []rule{
	// Options that control the access of administrators, API users and new nodes.
	{option: "ssh-key", checks: filled | input},
	{option: "add-ssh-key", checks: filled | input},
	{option: "remove-ssh-key", checks: filled | input},
	{option: "csr", checks: once | filled | input},
	{option: "permission", checks: once},
	{option: "node", command: "admin export", checks: once | filled},
	{option: "readmit", checks: filled},
	{option: "if-version", checks: once | filled},
	{option: "until", checks: once | filled},
	{
		option: "days", command: "admin", checks: once, needs: "csr",
		why: "is for a new certificate: give --csr, too. To limit all access, also that by SSH, use --until, such as --until 7d",
	},
	// Depending on the command, --from gives the addresses from which a person may log in, or a file of
	// tags, which determine the grants that a node gets.
	{option: "from", checks: once | filled | input},
	{option: "password-file", checks: once | filled | input},
	{option: "dir", command: "grants fetch", checks: once | filled},
	{option: "ttl", checks: once},
	{option: "via", checks: once | filled, onceHint: ", with commas between the hosts"},
	{option: "token-file", checks: once | input},

	// Options that select events of the audit log. An empty value, as from an unset shell variable, would
	// select all events.
	{option: "since", checks: once | filled},
	{option: "person", command: "audit", checks: once | filled},
	{option: "about", checks: once | filled},
	{option: "request", checks: once | filled},
	{option: "event", checks: filled},
	{option: "node", command: "audit", checks: filled},
	{option: "on", command: "audit", checks: once},

	// Options that specify keys for encrypting or decrypting secrets.
	{option: "recipient", checks: once | filled | input, onceHint: ". A person has one recipient key"},
	{option: "recovery-recipient", checks: filled | input},
	{option: "recovery-key", checks: filled | input},
	{option: "identity", checks: once | input},
	{option: "proof", checks: once | input},

	// Options that specify which keys to replace, or that supply candidate maps, which can revoke keys.
	{option: "node", command: "renew-crypto", checks: once, onceHint: ", and repeat the command for each node"},
	{option: "rapi-certificate", checks: once | filled},
	{option: "rapi-key", checks: once},
	{option: "dry-run", command: "renew-crypto", excludes: "abort", why: "does not work with --abort; --status shows what is replaced already"},
	{option: "maps", checks: once | filled},
}
