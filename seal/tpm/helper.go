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
	"rolekey/internal/task"
)

// Limit is the timeout for a Helper to serve one request.
const Limit = 2 * time.Minute

// Cipher encrypts and decrypts credentials.
type Cipher interface {
	Encrypt(ctx context.Context, plain []byte) ([]byte, error)
	Decrypt(ctx context.Context, credential []byte) ([]byte, error)
}

// Helper runs as root and accesses the TPM and the credential file on behalf of the unprivileged
// masterd. It does not trust masterd: a request cannot specify a file or an option, and Helper refuses
// to encrypt anything but lock keys.
type Helper struct {
	Paths  paths.Layout
	Cipher Cipher
}

// Serve answers a single request on conn and closes conn. If executing the request fails, Serve both
// sends the error to the client and returns it.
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

// readRequest reads and validates one request. Its errors do not quote the request, which may contain
// keys.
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

// cancelOnHangup watches conn in the background, and calls cancel when the client closes the connection
// or sends further data. The returned function stops the watch.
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

	credential, err := h.encryptAndVerify(ctx, q.Keys)
	if err != nil {
		return nil, err
	}

	return nil, h.replaceCredential(ctx, credential, func() error {
		if q.Op == opSeal && !h.isEnrolled() {
			return errors.New("the enrollment has ended")
		}
		// Check that the client is still connected by writing a space, which the client's JSON decoder
		// ignores. A client that has given up may since have stored newer keys through another helper
		// process, and those keys must not be overwritten.
		_, err := conn.Write([]byte(" "))
		return err
	})
}

// encryptAndVerify encrypts keys into a credential, and verifies that the TPM can decrypt the credential
// again before returning it.
func (h Helper) encryptAndVerify(ctx context.Context, keys []byte) ([]byte, error) {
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

// replaceCredential atomically writes the credential file, provided that the given check returns nil.
// It locks the directory, so no other helper process can write the file between the check and the
// write.
func (h Helper) replaceCredential(ctx context.Context, credential []byte, check func() error) error {
	path := CredentialPath(h.Paths)
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()

	if err := lockDir(ctx, dir); err != nil {
		return fmt.Errorf("lock %s: %w", dir.Name(), err)
	}

	opts := atomicfile.Durable(0o600)
	opts.Check = check
	if err := atomicfile.Write(path, credential, opts); err != nil {
		return err
	}

	// Sync the parent directory too, because the credential's directory may just have been created.
	return atomicfile.SyncDir(filepath.Dir(dir.Name()))
}

func lockDir(ctx context.Context, dir *os.File) error {
	for {
		if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, unix.EWOULDBLOCK) {
			return err
		}
		if err := task.Pause(ctx, 20*time.Millisecond, nil); err != nil {
			return err
		}
	}
}
