package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/remaining"
	"rolekey/internal/settings"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/keyboard"
)

// lockFlags are the flags of gnt-cluster modify that lock the candidates' disks.
type lockFlags struct {
	on              *bool
	identity, proof string
}

func (f *lockFlags) addFlags(cmd *cobra.Command) {
	s := cmd.Flags()
	s.Var(switchValue{&f.on}, settings.Autolock.Flag, settings.Autolock.Help)
	s.StringVar(&f.identity, "identity", "", "with --autolock=yes: your age identity or ssh private key, to prove that you can unlock (-: standard input)")
	s.StringVar(&f.proof, "proof", "", "with --autolock=yes: the code that you decrypted (-: standard input)")
}

// checkFlags refuses flags that do not belong together. others says whether the command changes
// something else, too.
func (f *lockFlags) checkFlags(others bool) error {
	switch {
	case f.on == nil && (f.identity != "" || f.proof != ""):
		return usageErrorf("--identity and --proof go with --autolock=yes")
	case f.on != nil && others:
		return usageErrorf("--autolock changes who can start the cluster: give it alone")
	case f.identity != "" && f.proof != "":
		return usageErrorf("Give either --identity or --proof")
	}
	return nil
}

// lockChanged is the JSON of a change of the locks.
type lockChanged struct {
	clusterChanged
	NotLocked []cluster.Name `json:"not_locked"` // nodes whose disks do not follow yet
	Remaining remaining.List `json:"remaining"`
	Waiting   []string       `json:"waiting,omitempty"` // rotations of authorities that are not finished
}

// changeLock has the candidates lock or unlock their disks.
func (a *app) changeLock(ctx context.Context, s submission, f lockFlags) error {
	body := wire.LockSet{On: f.on}
	if *f.on && (!s.dryRun || f.identity != "" || f.proof != "") { // a dry run asks for no proof, but checks a given one
		var i wire.Info
		if err := a.client.Get(ctx, "/2/info", &i); err != nil {
			return err
		}
		if !i.Rolekey.Autolock {
			code, err := a.provenBy(ctx, f)
			if err != nil {
				return err
			}
			body.Proof = code
		}
	}
	return a.putLock(ctx, s, body)
}

// putLock submits the job, and lists the nodes whose disks do not follow yet.
func (a *app) putLock(ctx context.Context, s submission, body wire.LockSet) error {
	id, state, ok, err := a.runJob(ctx, s, http.MethodPut, "/2/lock", body)
	if !ok {
		return err
	}
	out := lockChanged{clusterChanged{id, state.unreachable, state.listIncomplete()}, listNotLocked(state), state.remaining, state.listWaiting()}
	if a.asJSON {
		if err := a.printJSON(out); err != nil {
			return err
		}
	}
	return a.reportPending(state)
}

// listNotLocked returns the nodes whose disks do not follow a change yet, by a job's results.
func listNotLocked(state jobState) []cluster.Name {
	names := []cluster.Name{}
	for _, name := range state.selectResults(opcode.ResultNotLocked) {
		names = append(names, cluster.Name(name))
	}
	return names
}

// provenBy returns a code that only somebody who can unlock candidates can read.
func (a *app) provenBy(ctx context.Context, f lockFlags) (string, error) {
	switch f.proof {
	case "":
	case "-":
		return readCode(a.openInput())
	default:
		return f.proof, nil
	}
	messages, err := a.lockMessages(ctx)
	if err != nil {
		return "", err
	}
	if f.identity != "" {
		return a.decryptOne(messages, f.identity)
	}
	return a.askCode(messages)
}

// lockMessages returns the messages that can be decrypted, and names the people who could
// decrypt none.
func (a *app) lockMessages(ctx context.Context) (list []wire.LockMessage, err error) {
	var p wire.LockProof
	if err := a.client.Call(ctx, http.MethodPost, "/2/lock/proof", nil, &p); err != nil {
		return nil, err
	}
	for _, m := range p.Messages {
		if m.Sealed == "" {
			a.printWarning("The recipient key of %s cannot be used: %s", ownerOf(m), m.Problem)
			continue
		}
		list = append(list, m)
	}
	if len(list) == 0 {
		return nil, cluster.Errorf(cluster.CodeConflict, "Nobody has a recipient key that can be used, so nobody could unlock the master candidates").
			WithHint("gnt-cluster admin modify NAME --recipient KEY, or gnt-cluster unlock-key new")
	}
	return list, nil
}

func ownerOf(m wire.LockMessage) string {
	if m.Shared {
		return "the cluster (gnt-cluster unlock-key)"
	}
	return m.Name
}

// decryptOne decrypts the message that is for an identity.
func (a *app) decryptOne(messages []wire.LockMessage, file string) (string, error) {
	key, err := a.readIdentity(file)
	if err != nil {
		return "", err
	}
	defer key.clearKeys()
	var sealed, owners []string
	for _, m := range messages {
		sealed, owners = append(sealed, m.Sealed), append(owners, fmt.Sprintf("%s (%s)", ownerOf(m), m.Key))
	}
	code, err := key.decryptFile(sealed)
	switch {
	case errors.Is(err, recipients.ErrOtherIdentity):
		return "", cluster.Errorf(cluster.CodeConflict, "%s is not the private key of any recipient key: %s", file, strings.Join(owners, ", ")).
			WithHint("give the identity of one of them; for an OpenPGP key, run the command without --identity")
	case err != nil:
		return "", fmt.Errorf("%s: %w", file, err)
	}
	return strings.TrimSpace(string(code.Reveal())), nil
}

// askCode prints the messages for other programs, and asks for the code on a terminal.
func (a *app) askCode(messages []wire.LockMessage) (string, error) {
	for _, m := range messages {
		a.printWarning("For %s, %s:", ownerOf(m), m.Key)
		if _, err := io.WriteString(a.out, strings.TrimSpace(m.Sealed)+"\n"); err != nil {
			return "", fmt.Errorf("print message: %w", err)
		}
	}
	in, ok := a.openInput().(*keyboard.Reader)
	if !ok {
		return "", &exitError{ExitDeclined, "Nothing was changed. Prove first that you can unlock the master candidates: decrypt a message (gpg -d, or age -d -i KEY),\n" +
			"and within 15 minutes run: gnt-cluster modify --autolock=yes --proof CODE"}
	}
	a.printWarning("Prove that you can unlock the master candidates: decrypt a message on your workstation (gpg -d, or age -d -i KEY).")
	fmt.Fprint(a.err, "Code: ")
	return readCode(in)
}

func readCode(in io.Reader) (string, error) {
	line, err := bufio.NewReader(io.LimitReader(in, 1<<10)).ReadString('\n')
	if line = strings.TrimSpace(line); line == "" {
		return "", &exitError{ExitDeclined, "No code was given; nothing was changed."}
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read code: %w", err)
	}
	return line, nil
}

// noteLocked names the nodes of a list that wait to be unlocked.
func (a *app) noteLocked(nodes []wire.Node) {
	for _, n := range nodes {
		if n.Locked {
			a.printWarning("%s is locked, so it is no master candidate until somebody runs, on a workstation: gnt-cluster unlock %s --identity FILE", n.Name, n.Name)
		}
	}
}
