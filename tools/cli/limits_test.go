package cli

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/input/recipients"
	"rolekey/internal/input/strictoml"
	"rolekey/masterd/query"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/cli/keys"
	"rolekey/tools/internal/cli/nodes"
	"rolekey/tools/internal/cli/people"
	"rolekey/tools/internal/output"
)

func formatBytes(n int) string {
	if n%(1<<20) == 0 {
		return fmt.Sprintf("%d MiB", n>>20)
	}
	return fmt.Sprintf("%g KiB", float64(n)/(1<<10))
}

func formatRange(least, most time.Duration) string {
	return output.FormatDuration(least) + " to " + output.FormatDuration(most)
}

// limits are the true values of the rows in docs/reference.rst.
var limits = map[string]string{
	"nodes":                            strconv.Itoa(state.MaxNodes),
	"master candidates":                strconv.Itoa(state.MaxPool),
	"voters":                           strconv.Itoa(candmap.MaxVoters),
	"addresses of a node":              strconv.Itoa(candmap.MaxAddresses),
	"host keys of a node":              strconv.Itoa(candmap.MaxHostKeys),
	"tags of a node or the cluster":    strconv.Itoa(state.MaxTags),
	"tag":                              strconv.Itoa(cluster.MaxTag),
	"jobs that wait or run":            strconv.Itoa(state.MaxActiveJobs),
	"``--map-lease``":                  formatRange(candmap.MinLease, candmap.MaxLease),
	"``--ssh-lease``":                  formatRange(candmap.MinSSHLease, candmap.MaxSSHLease),
	"``--people-lease``":               formatRange(candmap.MinPeopleLease, candmap.MaxPeopleLease),
	"administrators":                   strconv.Itoa(candmap.MaxAllPeople),
	"scopes":                           strconv.Itoa(state.MaxScopes),
	"tags in a scope":                  strconv.Itoa(state.MaxScopeTags),
	"name of an administrator":         strconv.Itoa(candmap.MaxPersonName),
	"SSH keys of an administrator":     strconv.Itoa(candmap.MaxPersonKeys),
	"SSH key":                          formatBytes(candmap.MaxSSHBlob),
	"SSH keys of all administrators":   formatBytes(state.MaxPeopleKeys),
	"comment of an SSH key":            strconv.Itoa(state.MaxKeyComment),
	"places in ``--from``":             strconv.Itoa(candmap.MaxFrom),
	"``--until``":                      strconv.Itoa(people.LastYear),
	"``--days``":                       strconv.Itoa(int(pki.MaxLifetimeAdmin / (24 * time.Hour))),
	"recipient key":                    formatBytes(state.MaxRecipient),
	"recipients of a file":             strconv.Itoa(recipients.MaxKeys),
	"users of the remote API":          strconv.Itoa(state.MaxRAPIUsers),
	"name of a user":                   strconv.Itoa(state.MaxRAPIName),
	"grants":                           strconv.Itoa(grants.MaxGrants),
	"authorities":                      strconv.Itoa(grants.MaxAuthorities),
	"name of a grant":                  strconv.Itoa(grants.MaxNameLength),
	"selectors of a grant":             strconv.Itoa(grants.MaxSelectors),
	"names in a certificate":           strconv.Itoa(grants.MaxNames),
	"``lifetime``":                     formatRange(grants.MinLifetime, grants.MaxLifetime),
	"secret or file":                   formatBytes(grants.MaxValue),
	"all secrets and files":            formatBytes(grants.MaxValues),
	"filter":                           formatBytes(query.MaxText),
	"description of the grants":        formatBytes(grants.MaxText),
	"``noded.toml``, ``masterd.toml``": formatBytes(strictoml.MaxFile),
	"``--ssh-key``":                    formatBytes(people.MaxPublicKeys),
	"``--recipient``":                  formatBytes(recipients.MaxText),
	"``--identity``":                   formatBytes(recipients.MaxIdentity),
	"``--csr``":                        formatBytes(people.MaxCSR),
	"``--rapi-certificate``":           formatBytes(apiclient.MaxPEM),
	"``--password-file``":              formatBytes(people.MaxPasswordFile),
	"``rapi-user import``":             formatBytes(people.MaxUsersFile),
	"``--from`` of tags":               formatBytes(nodes.MaxTagFile),
	"``unlock -``":                     formatBytes(keys.MaxLockKey),
}

// TestReferenceHasTheTrueLimits compares the page with the constants.
func TestReferenceHasTheTrueLimits(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference.rst")
	if err != nil {
		t.Fatal(err)
	}
	for what, limit := range limits {
		if !regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(what) + ` +` + regexp.QuoteMeta(limit) + `( |$)`).Match(page) {
			t.Errorf("docs/reference.rst has no row for %s with the limit %s", what, limit)
		}
	}
}
