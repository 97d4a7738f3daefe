package optionrules

// check is a set of checks for the values of an option.
type check int

const (
	once   check = 1 << iota // refuses different values, unless the option is repeatable
	filled                   // refuses an empty value
	input                    // "-" is standard input, which only one option can read
)

// rule says what is refused for an option.
type rule struct {
	option  string
	command string // words of the command's path; "": every command that has the option
	checks  check

	onceHint string // continues the error for a repeated option
	needs    string // an option without which this one has no effect
	excludes string // a switch with which this switch has no effect
	why      string // continues "--option" in the error for needs and excludes
}

var rules = []rule{
	// The access of people, users and new nodes.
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
	{option: "from", checks: once | filled | input}, // places of a person, or tags, which select grants
	{option: "password-file", checks: once | filled | input},
	{option: "dir", command: "grants fetch", checks: once | filled},
	{option: "ttl", checks: once},
	{option: "via", checks: once | filled, onceHint: ", with commas between the hosts"},
	{option: "token-file", checks: once | input},

	// Keys that secrets are encrypted to, and keys that decrypt them.
	{option: "recipient", checks: once | filled | input, onceHint: ". A person has one recipient key"},
	{option: "recovery-recipient", checks: filled | input},
	{option: "recovery-key", checks: filled | input},
	{option: "identity", checks: once | input},
	{option: "proof", checks: once | input},

	// Keys that are replaced, and maps that revoke keys.
	{option: "node", command: "renew-crypto", checks: once, onceHint: ", and repeat the command for each node"},
	{option: "rapi-certificate", checks: once | filled},
	{option: "rapi-key", checks: once},
	{option: "dry-run", command: "renew-crypto", excludes: "abort", why: "does not work with --abort; --status shows what is replaced already"},
	{option: "maps", checks: once | filled},
}
