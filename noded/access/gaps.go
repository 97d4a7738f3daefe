package access

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"rolekey/internal/report/fault"
	"rolekey/noded/sshprobe"
	"rolekey/rpc"
)

// maxNamed is the number of accounts that a report lists by name for one kind of problem.
const maxNamed = 5

func describeUnasked(endpoint string, err error) fault.Unchecked {
	c := fault.Unchecked{Kind: fault.UncheckedSSHD, Subject: endpoint, Reason: sshprobe.OneLine(err)}
	if errors.Is(err, errRefusesValid) {
		c.Lasting = fault.SiteRefusesProbe
	}
	return c
}

// describeUserCA returns a "not checked" entry for a cert-authority line in an account that cannot
// become root.
func describeUserCA(line rpc.AccountKey) fault.Unchecked {
	c := describeUnread(line.Account, fmt.Errorf("line %d of %s has cert-authority", line.Line, line.File))
	c.Lasting = fault.SiteCertAuthority
	return c
}

func describeUnread(account string, err error) fault.Unchecked {
	return fault.Unchecked{Kind: fault.UncheckedHome, Subject: account, Reason: sshprobe.OneLine(err)}
}

// unlistedConnections is the "not checked" entry for when the SSH connections to other accounts could
// not be listed, so that any of them might use a revoked key.
var unlistedConnections = fault.Unchecked{Kind: fault.UncheckedConnection, Reason: "the connections to other accounts could not be listed"}

func describeUnidentified(k rpc.AccountKey) fault.Unchecked {
	if k.Account == "" {
		return unlistedConnections
	}

	reason := fmt.Sprintf("sshd does not report the key of a connection (process %d) to the account %.64s, which can become root", k.PID, k.Account)
	return fault.Unchecked{Kind: fault.UncheckedConnection, Subject: k.Account, Reason: reason}
}

// summarizeUnread shortens a long list of unchecked accounts to the first maxNamed, plus one entry that
// counts the rest.
func summarizeUnread(gaps []fault.Unchecked) []fault.Unchecked {
	if len(gaps) <= maxNamed+1 {
		return gaps
	}
	rest := gaps[maxNamed]
	rest.Subject = fmt.Sprintf("%d more accounts", len(gaps)-maxNamed)
	return append(gaps[:maxNamed:maxNamed], rest)
}

// FormatNotes formats gaps, the checks that could not be completed, as text for "noded check" and for
// KeySearch.Notes.
func FormatNotes(gaps []fault.Unchecked) (notes []string) {
	var accounts []string
	var why string
	for _, g := range gaps {
		switch {
		case g.Kind == fault.UncheckedSSHD && g.Subject == "":
			notes = append(notes, "not every sshd was asked: "+g.Reason)
		case g.Kind == fault.UncheckedSSHD:
			notes = append(notes, fmt.Sprintf("sshd at %s was not asked: %s", g.Subject, g.Reason))
		case g.Kind == fault.UncheckedHome && g.Subject != "":
			accounts = append(accounts, g.Subject)
			why = cmp.Or(why, g.Reason)
		default:
			notes = append(notes, "not checked: "+g.Reason)
		}
	}

	if len(accounts) > 0 {
		notes = append(notes, fmt.Sprintf("the key files of these accounts were not searched: %s (%s)", strings.Join(accounts, ", "), why))
	}
	return notes
}

// DescribeUnfinished returns a placeholder result for a key search that has not finished. The
// placeholder marks everything as unchecked, and reports no key as refused by sshd. The parameter
// last is the result of the previous search, or nil. The keys found by that search are carried
// over.
func DescribeUnfinished(last *rpc.KeySearch, why error) *rpc.KeySearch {
	out := &rpc.KeySearch{Unchecked: []fault.Unchecked{describeUnasked("", why), describeUnread("", why), unlistedConnections}}
	out.Notes = FormatNotes(out.Unchecked)
	if last != nil {
		out.Accounts = last.Accounts
		out.Truncated = last.Truncated
		for _, o := range last.Offers {
			out.Offers = append(out.Offers, rpc.KeyOffer{Key: o.Key, AcceptedBy: o.AcceptedBy})
		}
	}
	return out
}
