package keys

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/input/usertext"
	"rolekey/internal/report/textform"
	"rolekey/rpc"
	"rolekey/seal"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

// NewUnlockCommand returns the command "gnt-cluster unlock".
func NewUnlockCommand(a *core.App) *cobra.Command {
	var sealed string
	var enroll bool
	var u unlocker

	cmd := &cobra.Command{
		Use:   "unlock {NODE... [--identity FILE] [--as NAME] | --sealed NAME | - | --enroll-tpm [NODE...]}",
		Short: "Unlock master candidates after a reboot",
		Example: `  gnt-cluster unlock node1.example.com node2.example.com --identity ~/.ssh/id_ed25519
  gnt-cluster unlock deploy@node1.example.com --identity ~/.ssh/id_ed25519
  ssh root@node1 gnt-cluster unlock --sealed alice | gpg -d | ssh root@node1 gnt-cluster unlock -
  gnt-cluster unlock --enroll-tpm node1.example.com node2.example.com`,
		RunE: func(cmd *cobra.Command, args []string) error {
			alone := u == unlocker{}
			switch {
			case enroll && (!alone || cmd.Flags().Changed("sealed") || slices.Contains(args, "-")):
				return core.ExplainMisuse(cmd, args, "--enroll-tpm takes only the names of nodes. Unlock them first, with a command of its own")
			case enroll && len(args) == 0:
				return enrollTPM(cmd.Context(), a)
			case enroll:
				return enrollNodes(cmd.Context(), a, args)
			case cmd.Flags().Changed("sealed") && alone && len(args) == 0:
				return printSealed(cmd.Context(), a, sealed)
			case sealed == "" && alone && len(args) == 1 && args[0] == "-":
				return takeLockKey(cmd.Context(), a)
			case sealed != "" || len(args) == 0 || args[0] == "-":
				return core.ExplainMisuse(cmd, args, "Want either the names of nodes, or --sealed NAME alone, or - alone")
			}
			return unlockNodes(cmd.Context(), a, args, u)
		},
		ValidArgsFunction: core.CompleteFromCluster(a, core.FetchNodeNames),
	}

	f := cmd.Flags()
	f.StringVar(&u.identity, "identity", "", "your age identity or SSH private key (- for standard input; default: gpg decrypts)")
	f.StringVar(&u.as, "as", "", "your administrator name (default: try every administrator)")
	f.StringVar(&sealed, "sealed", "", "on the locked node: print its lock key, encrypted to this administrator ('*': to each)")
	f.BoolVar(&enroll, "enroll-tpm", false, "make the given nodes, or this node, unlock automatically with their TPM")
	return cmd
}

// printSealed prints the encrypted lock key of this node. If name is "*", it also prints to standard
// error whose copies these are, so that a workstation can tell a person with another key whom to ask.
func printSealed(ctx context.Context, a *core.App, name string) error {
	var reply rpc.SealedLockKeys
	if err := callMasterd(ctx, a, http.MethodGet, rpc.LocalUnlock+"?"+url.Values{"name": {name}}.Encode(), nil, &reply); err != nil {
		return err
	}
	for _, text := range reply.Copies {
		if _, err := a.Out.Write(text); err != nil {
			return fmt.Errorf("print lock key: %w", err)
		}
	}

	if name == "*" && len(reply.People) > 0 {
		a.PrintWarning("%s", textform.FormatUnlockers(reply.People))
	}
	return nil
}

// MaxLockKey limits the size of the input from which a lock key is read. It leaves room for extra
// characters in a pasted key.
const MaxLockKey = 4 << 10

// takeLockKey unlocks this node with the key on standard input.
func takeLockKey(ctx context.Context, a *core.App) error {
	key, err := readLockKey(a)
	if err != nil {
		return err
	}
	defer clear(key)

	var reply rpc.UnlockReply
	if err := callMasterd(ctx, a, http.MethodPost, a.Client.AddReason(rpc.LocalUnlock), rpc.UnlockRequest{Key: key}, &reply); err != nil {
		return err
	}

	if reply.Unlocked {
		a.PrintData("unlocked")
	} else {
		a.PrintData("not locked; the key fits")
	}
	return nil
}

func readLockKey(a *core.App) ([]byte, error) {
	if in, ok := a.In.(*console.Keyboard); ok {
		return promptLockKey(func(text string) ([]byte, error) { return a.ReadHidden(in, text) })
	}
	key, err := usertext.ReadBytes("-", a.In, MaxLockKey)
	if err != nil {
		return nil, fmt.Errorf("read lock key: %w", err)
	}
	if len(key) == 0 {
		return nil, &console.ExitError{Code: console.ExitFailed, Text: "Standard input holds no lock key: the program that decrypts it has failed."}
	}
	return key, nil
}

// promptLockKey prompts for a lock key, which may span several lines. It asks for further lines while
// the key is too short, until the user enters an empty line.
func promptLockKey(prompt func(text string) ([]byte, error)) ([]byte, error) {
	key := make([]byte, 0, MaxLockKey)
	for text := "Lock key of this node: "; ; text = "The rest of the key: " {
		line, err := prompt(text)
		if err != nil {
			clear(key)
			return nil, err
		}

		key = append(append(key, line...), '\n')
		clear(line)
		if _, err := seal.ParseLockKey(key, seal.Context{}); len(line) == 0 || !errors.Is(err, seal.ErrLockShort) {
			return key, nil
		}
	}
}

// callMasterd makes a call to the local masterd, and retries while masterd is unavailable. After a
// reboot, masterd needs a moment to learn from noded which node it is running on.
func callMasterd(ctx context.Context, a *core.App, verb, path string, req, reply any) error {
	masterd := a.Client.NewMasterdClient()
	defer masterd.Close()
	return client.Retry(ctx, func(bool) error {
		err := masterd.Do(ctx, verb, path, req, reply)
		if err == nil {
			return nil
		}
		if err = a.Client.ExplainLocalError(ctx, err); !client.IsRetryable(err) && cluster.CodeOf(err) == cluster.CodeUnavailable {
			return client.MarkRetryable(err, client.UnavailableLimit)
		}
		return err
	})
}
