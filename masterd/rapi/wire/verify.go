package wire

// Verify holds the parameters of the operation that verifies the cluster.
type Verify struct {
	ErrorCodes   bool     `json:"error_codes"`
	IgnoreErrors []string `json:"ignore_errors"`
	Verbose      bool     `json:"verbose"`
	AllPairs     bool     `json:"all_pairs,omitempty"` // test allowed and forbidden access for all pairs of nodes, not a sample
	Remedies     bool     `json:"remedies,omitempty"`  // show a remedy after each finding
	Repair       bool     `json:"repair,omitempty"`    // repair what can be repaired safely
	DryRun       bool     `json:"dry_run,omitempty"`   // only say what would be repaired

	// FailingLogins makes the verify job also attempt forbidden SSH logins between nodes, to check that
	// these logins fail.
	FailingLogins bool `json:"failing_logins,omitempty"`
}

// VerifyCodes lists the error codes that are valid in Verify.IgnoreErrors. It contains Rolekey's own
// codes and all of Ganeti's, including those that Rolekey never reports.
var VerifyCodes = []string{
	"ECLUSTERCERT", "ECLUSTERCFG", "ECLUSTERCLIENTCERT", "ECLUSTERDANGLINGINST", "ECLUSTERDANGLINGNODES", "ECLUSTERFILECHECK", "ECLUSTERGRANT",
	"EEXTAGS", "EGANETICERTS", "EGANETIDEMOTED", "EGANETIKEY", "EGANETIOLDER", "EGANETIREMOVED", "EGANETIROLE", "EGANETISETUP", "EGANETIUNKNOWN",
	"EGROUPDIFFERENTPVSIZE", "EINSTANCEBADNODE", "EINSTANCEDOWN", "EINSTANCEFAULTYDISK", "EINSTANCELAYOUT",
	"EINSTANCEMISSINGCFGPARAMETER", "EINSTANCEMISSINGDISK", "EINSTANCEPOLICY", "EINSTANCESPLITGROUPS", "EINSTANCEUNSUITABLENODE",
	"EINSTANCEWRONGNODE", "ENODEDRBD", "ENODEDRBDHELPER", "ENODEDRBDVERSION", "ENODEFILECHECK", "ENODEFILESTORAGEPATHS",
	"ENODEFILESTORAGEPATHUNUSABLE", "ENODEGATE", "ENODEGLUSTERSTORAGEPATHUNUSABLE", "ENODEGRANT", "ENODEHOOKS", "ENODEHV", "ENODEKEY", "ENODELVM",
	"ENODEMAP", "ENODEN1", "ENODENET", "ENODEOOBPATH", "ENODEORPHANINSTANCE", "ENODEORPHANLV", "ENODEOS", "ENODERPC", "ENODESETUP",
	"ENODESHAREDFILESTORAGEPATHUNUSABLE", "ENODESSH", "ENODETIME", "ENODEUSERSCRIPTS", "ENODEVERSION",
}
