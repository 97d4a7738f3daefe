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
	// ErrNotEnrolled means that the machine is not set up for unlocking with its TPM: the encrypted
	// credential file does not exist.
	ErrNotEnrolled = errors.New("this machine is not enrolled")
	// ErrNoHelper means that the TPM helper process could not be reached or did not send its first
	// reply, so it is unknown whether the machine is enrolled.
	ErrNoHelper = errors.New(SocketUnit + " does not answer")
)

// Unseal asks the TPM helper to decrypt the credential file, and returns the lock keys stored in it.
func Unseal(ctx context.Context, at paths.Layout) ([]byte, error) {
	return callHelper(ctx, at, request{Op: opUnseal})
}

// Seal asks the TPM helper to replace the existing credential file with one that contains the given
// lock keys, one per line. After an error, the file may hold either the old keys or the new ones, but
// the failed call never overwrites what a later call has written.
func Seal(ctx context.Context, at paths.Layout, keys []byte) error {
	_, err := callHelper(ctx, at, request{Op: opSeal, Keys: keys})
	return err
}

// Enroll is like Seal, but creates the credential file if it does not exist. A process running as root
// must have called Permit first.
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

// preferCause returns context.Cause(ctx) if ctx is done, and err otherwise.
func preferCause(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
