package tpm

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/input/usertext"
	"rolekey/internal/paths"
	"rolekey/internal/wake"
)

// Limit is how long a helper works on a request.
const Limit = 2 * time.Minute

// Cipher encrypts and decrypts credentials.
type Cipher interface {
	Encrypt(ctx context.Context, plain []byte) ([]byte, error)
	Decrypt(ctx context.Context, credential []byte) ([]byte, error)
}

// Helper does the part that needs root. It does not trust masterd: a request names no file and no
// option, and nothing but lock keys is sealed.
type Helper struct {
	Paths  paths.Layout
	Cipher Cipher
}

// Serve answers the one request of a connection and closes it. It returns the error of that
// request, which the client has got, too.
func (h Helper) Serve(ctx context.Context, conn net.Conn) error {
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, Limit)
	defer cancel()
	if err := conn.SetDeadline(time.Now().Add(Limit)); err != nil {
		return err
	}

	q, err := readRequest(conn)
	if err != nil {
		return err
	}
	defer clear(q.Keys)

	answers := json.NewEncoder(conn)
	enrolled := h.isEnrolled()
	if err := answers.Encode(presence{enrolled}); err != nil || (!enrolled && q.Op != opEnroll) {
		return err
	}

	defer cancelOnHangup(conn, cancel)()
	keys, err := h.execute(ctx, conn, q)
	defer clear(keys)
	if err != nil {
		return errors.Join(err, answers.Encode(describeError(err)))
	}
	return answers.Encode(result{Keys: keys})
}

func describeError(err error) result {
	if e, ok := errors.AsType[*cluster.Error](err); ok {
		return result{Error: e.Message, Hint: e.Hint}
	}
	return result{Error: err.Error()}
}

// lockKeys matches the text of one or two lock keys, as masterd writes it.
var lockKeys = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(rklock1-[0-9a-f]{8}(-[0-9a-z]{4}){14}\n){1,2}$`)
})

// readRequest returns errors that contain no part of the request.
func readRequest(conn io.Reader) (q request, err error) {
	line, err := bufio.NewReaderSize(conn, maxMessage).ReadSlice('\n')
	defer clear(line)
	if err != nil {
		return q, fmt.Errorf("read request: %w", err)
	}
	if json.Unmarshal(line, &q) != nil {
		return q, errors.New("the request is malformed")
	}
	if q.Op == opUnseal || ((q.Op == opSeal || q.Op == opEnroll) && lockKeys().Match(q.Keys)) {
		return q, nil
	}
	return q, errors.New("the request has an unknown operation, or no lock keys")
}

// cancelOnHangup calls cancel when the client closes the connection, or sends more.
func cancelOnHangup(conn net.Conn, cancel func()) (stop func()) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = conn.Read(make([]byte, 1))
		cancel()
	}()
	return func() {
		_ = conn.SetReadDeadline(time.Unix(1, 0))
		<-ended
	}
}

func (h Helper) isEnrolled() bool { return atomicfile.Exists(CredentialPath(h.Paths)) }

func (h Helper) execute(ctx context.Context, conn net.Conn, q request) ([]byte, error) {
	if q.Op == opUnseal {
		credential, err := usertext.ReadBytes(CredentialPath(h.Paths), nil, maxCredential)
		if err != nil {
			return nil, err
		}
		return h.Cipher.Decrypt(ctx, credential)
	}
	if q.Op == opEnroll && !isPermitted(h.Paths) {
		return nil, cluster.Errorf(cluster.CodeConflict, "root has not asked to enroll this machine").WithHint("as root: gnt-cluster unlock --enroll-tpm")
	}
	credential, err := h.encryptAndTry(ctx, q.Keys)
	if err != nil {
		return nil, err
	}
	return nil, h.replaceCredential(ctx, credential, func() error {
		if q.Op == opSeal && !h.isEnrolled() {
			return errors.New("the enrollment has ended")
		}
		// A client that has given up may have sent newer keys to another helper. JSON allows the blank.
		_, err := conn.Write([]byte(" "))
		return err
	})
}

// encryptAndTry returns a credential that the TPM has decrypted on trial.
func (h Helper) encryptAndTry(ctx context.Context, keys []byte) ([]byte, error) {
	credential, err := h.Cipher.Encrypt(ctx, keys)
	if err != nil {
		return nil, err
	}
	back, err := h.Cipher.Decrypt(ctx, credential)
	defer clear(back)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(back, keys) {
		return nil, errors.New("the trial decryption of the new credential does not yield the lock key")
	}
	return credential, nil
}

// replaceCredential writes the file if check returns nil. No other helper writes between the two.
func (h Helper) replaceCredential(ctx context.Context, credential []byte, check func() error) error {
	path := CredentialPath(h.Paths)
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := lockFolder(ctx, dir); err != nil {
		return fmt.Errorf("lock %s: %w", dir.Name(), err)
	}
	opts := atomicfile.Durable(0o600)
	opts.Check = check
	if err := atomicfile.Write(path, credential, opts); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(dir.Name())) // the folder may be new
}

func lockFolder(ctx context.Context, dir *os.File) error {
	for {
		if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, unix.EWOULDBLOCK) {
			return err
		}
		if err := wake.Pause(ctx, 20*time.Millisecond, nil); err != nil {
			return err
		}
	}
}
