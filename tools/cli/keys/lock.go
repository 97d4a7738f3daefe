package keys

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
	"rolekey/cluster/settings"
	"rolekey/internal/input/recipients"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// LockFlags holds the flags of "gnt-cluster modify" for autolock. Autolock keeps the secrets on the
// candidates' disks unreadable after a reboot until the candidates are unlocked.
type LockFlags struct {
	On              *bool
	identity, proof string
}

// AddFlags adds the flags to a command.
func (f *LockFlags) AddFlags(cmd *cobra.Command) {
	s := cmd.Flags()
	s.Var(core.SwitchFlag{To: &f.On}, settings.Autolock.Flag, settings.Autolock.Help)
	s.StringVar(&f.identity, "identity", "", "with --autolock=yes: your age identity or SSH private key, to prove that you can unlock (- for standard input)")
	s.StringVar(&f.proof, "proof", "", "with --autolock=yes: the code that you decrypted (- for standard input)")
}

// CheckFlags returns an error for an invalid combination of flags. The parameter others is true if
// the command also changes settings other than autolock.
func (f *LockFlags) CheckFlags(others bool) error {
	switch {
	case f.On == nil && (f.identity != "" || f.proof != ""):
		return console.UsageErrorf("--identity and --proof go with --autolock=yes")
	case f.On != nil && others:
		return console.UsageErrorf("--autolock changes who can start the cluster: give it alone")
	case f.identity != "" && f.proof != "":
		return console.UsageErrorf("Give either --identity or --proof")
	}
	return nil
}

// lockChanged is the JSON output of a command that changes autolock or the unlock key.
type lockChanged struct {
	core.ClusterChanged
	NotLocked []cluster.Name `json:"not_locked"` // nodes that have not yet applied the change to their disks
	Remaining remaining.List `json:"remaining"`
	Waiting   []string       `json:"waiting,omitempty"` // unfinished CA rotations
}

// ChangeLock turns autolock on or off. To turn it on, the user must first prove that they will be able
// to unlock the candidates.
func ChangeLock(ctx context.Context, a *core.App, s core.Submission, f LockFlags) error {
	body := wire.LockSet{On: f.On}
	// A dry run does not prompt the user to prove that they can unlock the candidates. It checks the
	// proof only if --identity or --proof is given.
	if *f.On && (!s.DryRun || f.identity != "" || f.proof != "") {
		var i wire.Info
		if err := a.Client.Get(ctx, "/2/info", &i); err != nil {
			return err
		}
		if !i.Rolekey.Autolock {
			code, err := obtainProofCode(ctx, a, f)
			if err != nil {
				return err
			}
			body.Proof = code
		}
	}

	return putLock(ctx, a, s, body)
}

// putLock runs the job that changes autolock or the unlock key. The output lists the nodes that have
// not yet applied the change to their disks.
func putLock(ctx context.Context, a *core.App, s core.Submission, body wire.LockSet) error {
	return core.RunJob(ctx, a, s, http.MethodPut, "/2/lock", body, func(e *jobresult.Ending) error {
		e.JSON = lockChanged{core.DescribeClusterChange(e.Job), core.ListNotLocked(e.Job), e.Job.Remaining, e.Job.ListWaiting()}
		if body.On != nil && *body.On && !s.DryRun {
			a.PrintNote("Autolock is on. After a reboot, a master candidate waits for a person, unless its TPM is enrolled.")
		}
		return nil
	})
}

// obtainProofCode returns a code with which the user proves that they can unlock candidates. The master
// encrypts the code to each key that can unlock a candidate. The code is taken from --proof, decrypted
// with --identity, or typed in by the user.
func obtainProofCode(ctx context.Context, a *core.App, f LockFlags) (string, error) {
	switch f.proof {
	case "":
	case "-":
		return readCode(a.In)
	default:
		return f.proof, nil
	}

	messages, err := lockMessages(ctx, a)
	if err != nil {
		return "", err
	}

	if f.identity != "" {
		return decryptOne(a, messages, f.identity)
	}
	return askCode(a, messages)
}

// lockMessages fetches the proof code for autolock from the master, as one encrypted message per
// recipient key. It prints a warning for each key that cannot be used, and fails if none can.
func lockMessages(ctx context.Context, a *core.App) (list []wire.LockMessage, err error) {
	var p wire.LockProof
	if err := a.Client.Call(ctx, http.MethodPost, "/2/lock/proof", nil, &p); err != nil {
		return nil, err
	}

	for _, m := range p.Messages {
		if m.Sealed == "" {
			a.PrintWarning("The recipient key of %s cannot be used: %s", ownerOf(m), m.Problem)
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

// decryptOne finds the message that is encrypted to the private key in the given file, and returns the
// code in that message.
func decryptOne(a *core.App, messages []wire.LockMessage, file string) (string, error) {
	key, err := core.ReadIdentity(a, file)
	if err != nil {
		return "", err
	}
	defer key.ClearKeys()

	var sealed, owners []string
	for _, m := range messages {
		sealed = append(sealed, m.Sealed)
		owners = append(owners, fmt.Sprintf("%s (%s)", ownerOf(m), m.Key))
	}

	code, err := key.DecryptFile(sealed)
	switch {
	case errors.Is(err, recipients.ErrOtherIdentity):
		return "", cluster.Errorf(cluster.CodeConflict, "%s is not the private key of any recipient key: %s", file, strings.Join(owners, ", ")).
			WithHint("give the identity of one of them; for an OpenPGP key, run the command without --identity")
	case err != nil:
		return "", fmt.Errorf("%s: %w", file, err)
	}
	return strings.TrimSpace(string(code.Reveal())), nil
}

// askCode prints the encrypted messages, so that the user can decrypt one with gpg or age, and prompts
// for the code in it. Without a terminal, it returns an error that explains --proof.
func askCode(a *core.App, messages []wire.LockMessage) (string, error) {
	for _, m := range messages {
		a.PrintWarning("For %s, %s:", ownerOf(m), m.Key)
		if _, err := io.WriteString(a.Out, strings.TrimSpace(m.Sealed)+"\n"); err != nil {
			return "", fmt.Errorf("print message: %w", err)
		}
	}

	in, ok := a.In.(*console.Keyboard)
	if !ok {
		return "", &console.ExitError{
			Code: console.ExitDeclined,
			Text: "Nothing was changed. Prove first that you can unlock the master candidates: " +
				"decrypt a message (gpg -d, or age -d -i KEY),\n" +
				"and within 15 minutes run: gnt-cluster modify --autolock=yes --proof CODE",
		}
	}

	a.PrintWarning("Prove that you can unlock the master candidates: decrypt a message on your workstation (gpg -d, or age -d -i KEY).")
	fmt.Fprint(a.Err, "Code: ")
	return readCode(in)
}

func readCode(in io.Reader) (string, error) {
	line, err := bufio.NewReader(io.LimitReader(in, 1<<10)).ReadString('\n')
	line = strings.TrimSpace(line)
	if line == "" {
		return "", &console.ExitError{Code: console.ExitDeclined, Text: "No code was given; nothing was changed."}
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read code: %w", err)
	}
	return line, nil
}
