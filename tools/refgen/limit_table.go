package main

import "strconv"

// limit is one row on the reference page of numeric limits. Its value is read from a constant in the
// source.
type limit struct {
	label    string
	constant string // the Go constant, as "DIRECTORY.NAME"; it need not be exported
	format   func(int) string
}

var limitGroups = []struct {
	title  string
	limits []limit
}{
	{"Nodes and jobs", []limit{
		{"Nodes in a cluster", "masterd/state.MaxNodes", strconv.Itoa},
		{"Master candidates", "cluster/settings.MaxPool", strconv.Itoa},
		{"Voters", "candmap.MaxVoters", strconv.Itoa},
		{"Addresses of a node", "candmap.MaxAddresses", strconv.Itoa},
		{"SSH host keys of a node", "candmap.MaxHostKeys", strconv.Itoa},
		{"Characters in a node name", "cluster.maxName", strconv.Itoa},
		{"Characters between two dots of a node name", "cluster.maxLabel", strconv.Itoa},
		{"Tags of a node or of the cluster", "masterd/state.MaxTags", strconv.Itoa},
		{"Characters in a tag", "cluster.MaxTag", strconv.Itoa},
		{"Join tokens", "pki.maxRecords", strconv.Itoa},
		{"Waiting and running jobs", "masterd/state.MaxActiveJobs", strconv.Itoa},
		{"Extra jobs that a full queue accepts if they revoke access", "masterd/state.MaxRevocations", strconv.Itoa},
		{"Nodes that --parallel works on at once", "tools/cli/shell.maxParallel", strconv.Itoa},
		{"Size of a --filter expression", "masterd/query.MaxText", formatBytes},
		{"Problems that Rolekey stores after checking a Ganeti cluster (errors are kept first)", "masterd/state.MaxGanetiFindings", strconv.Itoa},
		{"Description of one problem in a Ganeti cluster", "masterd/state.MaxGanetiText", formatBytes},
		{"Suggested fix for one problem in a Ganeti cluster", "masterd/state.MaxGanetiRemedy", formatBytes},
	}},
	{"People", []limit{
		{"Administrators with SSH or recipient keys, including people whose access has expired", "candmap.MaxAllPeople", strconv.Itoa},
		{"Characters in an administrator's name", "candmap.MaxPersonName", strconv.Itoa},
		{"SSH keys of an administrator", "candmap.MaxPersonKeys", strconv.Itoa},
		{"Size of an SSH key (an RSA key of 16000 bits fits)", "candmap.MaxSSHBlob", formatBytes},
		{"Total size of all administrators' SSH keys (bytes per key: 51 for Ed25519, 407 for RSA-3072, 535 for RSA-4096)", "masterd/state.MaxPeopleKeys", formatBytes},
		{"Comment of an SSH key (a longer comment is truncated)", "masterd/state.MaxKeyComment", formatBytes},
		{"Addresses or networks from which a person may log in (--from)", "candmap.MaxFrom", strconv.Itoa},
		{"Latest year in a person's expiry date (--until)", "tools/cli/people.LastYear", strconv.Itoa},
		{"Distinct scopes in a cluster (identical scopes count as one)", "masterd/state.MaxScopes", strconv.Itoa},
		{"Tags in a scope", "masterd/state.MaxScopeTags", strconv.Itoa},
		{"Size of the candidate map, including all people and scopes and the space reserved for candidates and revocations", "candmap.MaxMapPayload", formatBytes},
		{"Size of a recipient key, as stored", "masterd/state.MaxRecipient", formatBytes},
		{"Recipient keys that you can specify to encrypt a backup or the recovery key", "internal/input/recipients.MaxKeys", strconv.Itoa},
		{"Users of the remote API; the same limit applies to administrators' certificates", "internal/input/rapiusers.MaxUsers", strconv.Itoa},
		{"Characters in the name of a remote API user", "internal/input/rapiusers.MaxName", strconv.Itoa},
		{"Shortest password", "internal/input/rapiusers.minPassword", formatBytes},
		{"Longest password", "internal/input/rapiusers.maxPassword", formatBytes},
	}},
	{"Grants", []limit{
		{"Grants", "internal/grants.MaxGrants", strconv.Itoa},
		{"CAs for services", "internal/grants.MaxAuthorities", strconv.Itoa},
		{"Characters in the name of a grant, CA, secret or file", "internal/grants.MaxNameLength", strconv.Itoa},
		{"Selectors (such as tags or node names) that say who gets a grant", "internal/grants.MaxSelectors", strconv.Itoa},
		{"Names in a certificate", "internal/grants.MaxNames", strconv.Itoa},
		{"Characters in a certificate's common name or organization, after placeholders such as {name} are filled in", "internal/grants.MaxSubjectPart", strconv.Itoa},
		{"Organizations in a certificate", "internal/grants.MaxOrganizations", strconv.Itoa},
		{"People listed in all grants together (a person in two grants counts twice)", "masterd/state.MaxPersonGrants", strconv.Itoa},
		{"Valid certificates of one person for one grant", "masterd/state.MaxPersonCertificates", strconv.Itoa},
		{"Certificates issued to one person in a minute", "masterd/state.MaxPersonIssues", strconv.Itoa},
		{"Size of a secret or file, as stored", "internal/grants.MaxValue", formatBytes},
		{"Secret typed at a terminal, including the newline", "tools/cli/services.maxTyped", formatBytes},
		{"All secrets and files together", "internal/grants.MaxValues", formatBytes},
	}},
	{"Input files", []limit{
		{"Team file", "internal/input/teamfile.MaxFile", formatBytes},
		{"People in a team file (a cluster has fewer)", "internal/input/teamfile.maxPeople", strconv.Itoa},
		{"SSH keys in a team file (a cluster has fewer)", "internal/input/teamfile.maxKeys", strconv.Itoa},
		{"One SSH key in a team file, with its comment", "internal/input/teamfile.maxKeyText", formatBytes},
		{"Keys, tables, lists and unquoted list items in a team file", "internal/input/teamfile.maxEntries", strconv.Itoa},
		{"Grants file", "internal/grants.MaxText", formatBytes},
		{"Configuration file of a daemon", "internal/input/strictoml.MaxFile", formatBytes},
		{"Nesting depth of tables, lists and keys in TOML", "internal/input/strictoml.maxDepth", strconv.Itoa},
		{"Keys, tables, lists and unquoted list items in another TOML file", "internal/input/strictoml.maxEntries", strconv.Itoa},
		{"Quoted strings in a TOML file", "internal/input/strictoml.maxStrings", strconv.Itoa},
		{"Lines in a TOML file, apart from comments and empty lines", "internal/input/strictoml.maxLines", strconv.Itoa},
		{"All keys in a TOML file, each with the names of its tables", "internal/input/strictoml.maxKeyBytes", formatBytes},
		{"Items in one TOML list", "internal/input/strictoml.maxItems", strconv.Itoa},
		{"One TOML value", "internal/input/strictoml.maxValue", formatBytes},
		{"File for --ssh-key", "tools/cli/people.MaxPublicKeys", formatBytes},
		{"File for --recipient or --recovery-recipient", "internal/input/recipients.MaxText", formatBytes},
		{"File for --identity or --recovery-key", "internal/input/recipients.MaxIdentity", formatBytes},
		{"File for --csr", "tools/cli/people.MaxCSR", formatBytes},
		{"Certificate, key or profile for the remote API", "tools/client.MaxPEM", formatBytes},
		{"File for --password-file", "tools/cli/people.MaxPasswordFile", formatBytes},
		{"Imported file of remote API users", "tools/cli/people.MaxUsersFile", formatBytes},
		{"File of tags", "tools/cli/nodes.MaxTagFile", formatBytes},
		{"Decrypted key that gnt-cluster unlock reads from standard input", "tools/cli/keys.MaxLockKey", formatBytes},
		{"File with a join token", "tools/noded.maxToken", formatBytes},
	}},
}
