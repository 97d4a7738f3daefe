package noded

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/spf13/cobra"

	"rolekey/internal/paths"
	"rolekey/internal/slack"
	"rolekey/rpc"
	"rolekey/tools/console"
)

// maxKeyText is the maximum length of the base64-encoded key that sshd passes as an argument. The
// largest RSA key that Rolekey accepts is shorter.
const maxKeyText = 8 << 10

// retryInterval is the time between two attempts to reach noded.
const retryInterval = 20 * time.Millisecond

func authorizedKeysCommand(root *string, std console.Streams) *cobra.Command {
	return &cobra.Command{
		Use:     "authorized-keys USER TYPE KEY",
		Hidden:  true, // run by sshd as its AuthorizedKeysCommand, not by users
		Short:   "Tell sshd whether a key may log in to an account",
		Example: "  noded authorized-keys root ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAA...",
		Args:    arguments(3, 3),
		RunE: func(cmd *cobra.Command, args []string) error {
			lines, err := askKeys(cmd.Context(), *root, args[0], args[2])
			if err == nil {
				_, err = fmt.Fprint(std.Out, lines)
			}
			return err
		},
	}
}

func askKeys(ctx context.Context, root, user, key string) (string, error) {
	if len(key) > maxKeyText {
		return "", fmt.Errorf("the key is longer than %d bytes", maxKeyText)
	}
	blob, err := base64.StdEncoding.DecodeString(key)
	if err != nil {
		return "", fmt.Errorf("read key: %w", err)
	}

	at, err := paths.NewLayout(root)
	if err != nil {
		return "", err
	}
	dial := func(ctx context.Context) (net.Conn, error) { return paths.DialUnix(ctx, at.NodedSock()) }
	c := rpc.NewLocalClient(dial, uint32(os.Geteuid())) // accept answers only from a process of this user
	defer c.Close()
	return askWithRetry(ctx, c, rpc.AuthorizedKeysRequest{User: user, Blob: blob, SSHD: os.Getppid()})
}

// askWithRetry asks noded for the authorized_keys lines that match req. If noded is not running, it retries
// for a short time, since a restart takes only a moment. It does not retry if noded hangs and the
// request times out.
func askWithRetry(ctx context.Context, c *rpc.LocalClient, req rpc.AuthorizedKeysRequest) (string, error) {
	for began := time.Now(); ; {
		var reply rpc.AuthorizedKeysReply
		err := askOnce(ctx, c, req, &reply)
		if err == nil || !isAbsent(err) || time.Since(began) > slack.Add(rpc.AskRetry) {
			return reply.Lines, err
		}
		select {
		case <-time.After(retryInterval):
		case <-ctx.Done():
			return "", context.Cause(ctx)
		}
	}
}

// isAbsent reports whether err means that noded was not running, or exited before it answered. It
// accepts any transport error other than a timeout, because net/http has many errors for this, and not
// all of them are exported.
func isAbsent(err error) bool {
	var unanswered *url.Error
	return errors.As(err, &unanswered) && !unanswered.Timeout()
}

func askOnce(ctx context.Context, c *rpc.LocalClient, req rpc.AuthorizedKeysRequest, reply *rpc.AuthorizedKeysReply) error {
	ctx, cancel := slack.WithTimeout(ctx, rpc.AskTime)
	defer cancel()
	return c.Do(ctx, http.MethodPost, rpc.LocalAuthorizedKeys, req, reply)
}
