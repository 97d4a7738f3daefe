package tpm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
)

var (
	// ErrNotEnrolled means that the machine has no credential.
	ErrNotEnrolled = errors.New("this machine is not enrolled")
	// ErrNoHelper means that the helper has not even said whether there is a credential.
	ErrNoHelper = errors.New(SocketUnit + " does not answer")
)

// Unseal returns the content of the credential.
func Unseal(ctx context.Context, at paths.Layout) ([]byte, error) {
	return callHelper(ctx, at, request{Op: opUnseal})
}

// Seal replaces the credential by one with these keys, each on a line. When it returns an error,
// the credential is the old one or the new one, and never overwrites that of a later call.
func Seal(ctx context.Context, at paths.Layout, keys []byte) error {
	_, err := callHelper(ctx, at, request{Op: opSeal, Keys: keys})
	return err
}

// Enroll is like Seal, but also creates the credential. Root must have called Permit.
func Enroll(ctx context.Context, at paths.Layout, keys []byte) error {
	_, err := callHelper(ctx, at, request{Op: opEnroll, Keys: keys})
	return err
}

func callHelper(ctx context.Context, at paths.Layout, q request) ([]byte, error) {
	conn, err := paths.DialUnix(ctx, SocketPath(at))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoHelper, err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()

	answers := json.NewDecoder(io.LimitReader(conn, maxMessage))
	var p presence
	if err = sendRequest(conn, q); err == nil {
		err = answers.Decode(&p)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoHelper, preferCause(ctx, err))
	}
	if !p.Enrolled && q.Op != opEnroll {
		return nil, ErrNotEnrolled
	}

	var r result
	if err := answers.Decode(&r); err != nil {
		return nil, fmt.Errorf("the TPM does not answer: %w", preferCause(ctx, err))
	}
	if r.Error != "" {
		return nil, cluster.Errorf(cluster.CodeConflict, "%s", r.Error).WithHint("%s", r.Hint)
	}
	return r.Keys, nil
}

func sendRequest(conn net.Conn, q request) error {
	uid, err := paths.PeerUID(conn)
	if err != nil {
		return err
	}
	if uid != 0 && int64(uid) != int64(os.Geteuid()) {
		return fmt.Errorf("its socket belongs to a process of user %d", uid)
	}
	return json.NewEncoder(conn).Encode(q)
}

// preferCause returns why ctx has ended, or err if it has not.
func preferCause(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
