package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// accessFlags are the flags of the commands that change the access of a person.
type accessFlags struct {
	csr, permission string
	days            int
	keys            []string
	addKeys         []string
	removeKeys      []string
	from            []string
	until           string
	recipient       string
	force           bool
	s               submission
}

func (f *accessFlags) add(cmd *cobra.Command) {
	s := cmd.Flags()
	s.StringVar(&f.csr, "csr", "", "certificate request to sign, for the remote API (-: standard input)")
	f.permission = string(cluster.PermissionAdmin)
	s.Var(wordValue{to: &f.permission, words: permissionWords}, "permission", "what the certificate allows")
	s.IntVar(&f.days, "days", 365, "how many days the certificate is valid, at most 1825")
	s.StringArrayVar(&f.from, "from", nil, "where the SSH keys may be used from: a network, an address, or node:NAME for a node's addresses (repeatable; default: anywhere)")
	s.StringVar(&f.until, "until", "", "when all access ends by itself: a time such as 2027-03-01 or \"2027-03-01 18:00\" (local), a duration such as 90d or 12h, or never")
	s.StringVar(&f.recipient, "recipient", "", "public key to which secrets are encrypted for this person: an age, ssh or OpenPGP key, or a file with one; none removes it")
	f.s.flags(cmd)
}

func (f *accessFlags) forceFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.force, "yes-do-it", false, "also if no administrator has an SSH key or recipient key afterwards")
}

// request converts the flags that were set.
func (f *accessFlags) request(ctx context.Context, a *app, given func(string) bool) (body wire.AdministratorAccess, err error) {
	if err := f.readKeys(a, &body); err != nil {
		return body, err
	}
	if given("from") {
		if body.From, err = f.origins(); err != nil {
			return body, err
		}
	}
	if f.until == "never" {
		body.NoEnd = true
	} else if given("until") {
		if body.Until, err = parseUntil(f.until, a.now()); err != nil {
			return body, err
		}
	}
	if given("recipient") {
		if body.Recipient, err = a.readRecipient(f.recipient); err != nil {
			return body, err
		}
	}
	if given("csr") || given("permission") {
		if body.Certificate, err = f.certificate(a); err != nil {
			return body, err
		}
	}
	return body, a.fitComments(ctx, &body)
}

// readKeys puts the SSH keys that the flags give into a request.
func (f *accessFlags) readKeys(a *app, body *wire.AdministratorAccess) error {
	keys, err := a.readSSHKeys(f.keys)
	if err != nil {
		return err
	}
	added, err := a.readSSHKeys(f.addKeys)
	if err != nil {
		return err
	}
	body.Comments = map[string]string{}
	if len(keys) > 0 {
		body.SSH = new(splitComments(keys, body.Comments))
	}
	body.AddSSH = splitComments(added, body.Comments)
	body.RemoveSSH, err = a.readKeyNames(f.removeKeys)
	return err
}

// splitComments returns the keys, and adds their comments to a map by fingerprint.
func splitComments(list []personKey, comments map[string]string) (keys []cluster.SSHKey) {
	for _, k := range list {
		keys = append(keys, k.SSHKey)
		if text := state.CleanKeyComment(k.comment); text != "" {
			comments[sshkeys.Fingerprint(k.SSHKey)] = text
		}
	}
	return keys
}

// fitComments leaves the comments of keys out of a request if the master may not know them.
func (a *app) fitComments(ctx context.Context, body *wire.AdministratorAccess) error {
	if len(body.Comments) == 0 {
		return nil
	}
	level, err := a.fetchFeatureLevel(ctx)
	if err == nil && level < state.LevelVerbatim {
		body.Comments = nil
		a.note("The comments of the keys are not kept: that needs feature level %d.", state.LevelVerbatim)
	}
	return err
}

func (a *app) fetchFeatureLevel(ctx context.Context) (int, error) {
	var i wire.Info
	err := a.client.get(ctx, "/2/info", &i)
	return i.Rolekey.FeatureLevel, err
}

// certificate returns the request for a certificate. Without --csr it changes only the
// permission.
func (f *accessFlags) certificate(a *app) (*wire.AdministratorSet, error) {
	p, err := cluster.ParsePermission(f.permission)
	if err != nil {
		return nil, usage("--permission: %v", err)
	}
	set := &wire.AdministratorSet{Permission: p, Days: f.days}
	if f.csr != "" {
		set.CSR, err = a.readCSR(f.csr)
	}
	return set, err
}

func (f *accessFlags) origins() (*[]string, error) {
	list := []string{}
	for _, from := range f.from {
		if from == "anywhere" && len(f.from) > 1 {
			return nil, usage("--from anywhere: the other values of --from would have no effect")
		}
		if from != "anywhere" {
			list = append(list, from)
		}
	}
	return &list, nil
}

// readRecipient returns a recipient key in one line. A file stands for the key in it.
func (a *app) readRecipient(text string) (*string, error) {
	if text == "none" {
		return new(string), nil
	}
	key, err := a.readOneRecipient("recipient", text)
	return &key, err
}

// accessChanged is the JSON of a change of a person's access.
type accessChanged struct {
	Job         int64              `json:"job"`
	Name        string             `json:"name"`
	Changes     [][2]string        `json:"changes"`
	Certificate string             `json:"certificate,omitempty"` // PEM
	CA          string             `json:"ca,omitempty"`          // PEM; verifies the cluster's servers
	Unreachable []wire.Unreachable `json:"unreachable"`
}

// changeAccess submits a change of a person's access, and reports the result. Without a body
// it removes the person.
func (a *app) changeAccess(ctx context.Context, f *accessFlags, name, done string, body any) error {
	verb, path := http.MethodPut, adminPath(name)+"/access"
	if body == nil {
		verb = http.MethodDelete
	}
	if f.force {
		path = withQuery(path, "force=1")
	}
	id, state, ok, err := a.change(ctx, f.s, verb, path, body)
	if !ok {
		return err
	}
	out := accessChanged{Job: id, Name: name, Changes: [][2]string{}, Unreachable: state.unreachable}
	list, err := state.changes(id)
	if err != nil {
		return err
	}
	for _, c := range list {
		switch {
		case c[0] == "certificate" && strings.HasPrefix(c[1], "-----"):
			out.Certificate = c[1]
		case c[0] == "ca":
			out.CA = c[1]
		default:
			out.Changes = append(out.Changes, c)
		}
	}
	if a.asJSON {
		return errors.Join(a.printJSON(out), a.pendingLocks(list, a.pendingAccess(state.unreachable, done == "Added")))
	}
	a.sayAccess(out, f.s.done(done, "Would change"))
	return a.pendingLocks(list, a.pendingAccess(state.unreachable, done == "Added"))
}

// accessWords are the changes in words.
var accessWords = map[string]string{
	"ssh_key_added": "SSH key added", "ssh_key_removed": "SSH key removed", "from": "may log in from", "until": "access ends",
	"recipient": "recipient key", "permission": "permission in the remote API", "access": "access",
	"ssh_key_comment": "comment of SSH key", "not_locked": "disk that does not follow yet",
}

// sayAccess prints what has changed. Certificates go to standard output, alone.
func (a *app) sayAccess(out accessChanged, done string) {
	say := a.say
	if out.Certificate != "" {
		fmt.Fprint(a.out, out.Certificate, out.CA)
		say = a.note
	}
	if done == "Removed" {
		say = a.note
	}
	if len(out.Changes) == 0 {
		a.note("Nothing had to be changed.")
		return
	}
	say("%s administrator %s", done, out.Name)
	for _, c := range out.Changes {
		word := accessWords[c[0]]
		if word == "" {
			word = c[0]
		}
		say(" - %s: %s", word, localTime(c[1]))
	}
}

// pendingAccess is pending for a change that concerns a person. If the person is new, there
// is no earlier access that could go on.
func (a *app) pendingAccess(nodes []wire.Unreachable, isNew bool) error {
	if len(nodes) == 0 {
		return nil
	}
	a.note("The change is committed, but not yet in force on %d node(s):", len(nodes))
	for _, n := range nodes {
		if isNew {
			a.note("  %s", n.Node)
		} else {
			a.note("  %s: SSH access that was valid before ends there at the latest: %s", n.Node, bound(n.SSHUntil))
		}
		if n.Answer != "" {
			a.note("    %s", answered(n))
		}
	}
	a.note("The cluster keeps trying; you need not repeat the command.")
	return &exitError{ExitPending, ""}
}
