package wire

// Verify has the members of the operation that verifies the cluster.
type Verify struct {
	ErrorCodes   bool     `json:"error_codes"`
	IgnoreErrors []string `json:"ignore_errors"`
	Verbose      bool     `json:"verbose"`
	AllPairs     bool     `json:"all_pairs,omitempty"` // attempt everything that must be refused
	Remedies     bool     `json:"remedies,omitempty"`  // say after each finding what to do
	Repair       bool     `json:"repair,omitempty"`    // repair what can be repaired safely
	DryRun       bool     `json:"dry_run,omitempty"`   // only say what would be repaired

	// FailingLogins adds SSH logins between nodes that must fail. Releases up to 0.4.0 refuse it.
	FailingLogins bool `json:"failing_logins,omitempty"`
}

// VerifyCodes lists the codes that may be ignored: all of Ganeti's, of which reports
// contain only those that concern Rolekey, and Rolekey's own.
var VerifyCodes = []string{
	"ECLUSTERCERT", "ECLUSTERCFG", "ECLUSTERCLIENTCERT", "ECLUSTERDANGLINGINST", "ECLUSTERDANGLINGNODES", "ECLUSTERFILECHECK", "ECLUSTERGRANT",
	"EEXTAGS", "EGANETICERTS", "EGANETIDEMOTED", "EGANETIKEY", "EGANETIREMOVED", "EGANETIROLE", "EGANETISETUP", "EGANETIUNKNOWN",
	"EGROUPDIFFERENTPVSIZE", "EINSTANCEBADNODE", "EINSTANCEDOWN", "EINSTANCEFAULTYDISK", "EINSTANCELAYOUT",
	"EINSTANCEMISSINGCFGPARAMETER", "EINSTANCEMISSINGDISK", "EINSTANCEPOLICY", "EINSTANCESPLITGROUPS", "EINSTANCEUNSUITABLENODE",
	"EINSTANCEWRONGNODE", "ENODEDRBD", "ENODEDRBDHELPER", "ENODEDRBDVERSION", "ENODEFILECHECK", "ENODEFILESTORAGEPATHS",
	"ENODEFILESTORAGEPATHUNUSABLE", "ENODEGATE", "ENODEGLUSTERSTORAGEPATHUNUSABLE", "ENODEGRANT", "ENODEHOOKS", "ENODEHV", "ENODEKEY", "ENODELVM",
	"ENODEMAP", "ENODEN1", "ENODENET", "ENODEOOBPATH", "ENODEORPHANINSTANCE", "ENODEORPHANLV", "ENODEOS", "ENODERPC", "ENODESETUP",
	"ENODESHAREDFILESTORAGEPATHUNUSABLE", "ENODESSH", "ENODETIME", "ENODEUSERSCRIPTS", "ENODEVERSION",
}
