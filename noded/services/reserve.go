package services

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"go.uber.org/zap"
)

// A node with certificates reserves disk space with a filler file next to Config.Note. If the disk is
// full, it deletes that file so that it can still write a certificate revocation list (CRL).

// minReserve is the base size of the reserved disk space, in bytes. It covers the other files that are
// rewritten together with the CRLs.
const minReserve = 256 << 10

func (f *Follower) locateReserve() string {
	return strings.TrimSuffix(f.cfg.Note, filepath.Ext(f.cfg.Note)) + ".reserve"
}

// writeRevocations writes changes, which contain new CRLs. If the disk is full, it frees the reserved
// disk space and tries again.
func (f *Follower) writeRevocations(ctx context.Context, want Want, changes []change) error {
	err := f.write(ctx, want, changes, f.revised)
	if isFull := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT); !isFull || !f.releaseReserve() {
		return err
	}
	f.cfg.Log.Warn("the disk is full; using the room that is reserved for lists of revoked certificates")
	f.status.begin() // clear the failures of the first attempt
	return f.write(ctx, want, changes, f.revised)
}

// releaseReserve deletes the file that reserves disk space, and reports whether it did.
func (f *Follower) releaseReserve() bool { return os.Remove(f.locateReserve()) == nil }

// keepReserve grows the file that reserves disk space until it can hold the current CRLs, as far as the
// disk allows. It deletes the file if no grant involves a CA.
func (f *Follower) keepReserve() {
	if f.known == nil || !f.known.usesCA() {
		f.releaseReserve()
		return
	}

	size := int64(minReserve)
	for _, a := range f.known.CRLs {
		for _, list := range a.Lists {
			size += 4 * int64(len(list)) // allow for PEM encoding and for growth of the CRL
		}
	}

	if err := growFile(f.locateReserve(), size); err != nil {
		f.cfg.Log.Debug("the reserve for lists of revoked certificates is not complete", zap.Error(err))
	}
}

// growFile extends the file at path to size bytes. It appends random data, so that a compressing file
// system still allocates the space.
func growFile(path string, size int64) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err == nil && info.Size() < size {
		_, err = io.CopyN(file, rand.Reader, size-info.Size())
	}
	return errors.Join(err, file.Close())
}
