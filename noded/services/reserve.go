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

// A node with certificates keeps a file beside Config.Note that only occupies room. On a full disk
// it deletes the file to write a list of revoked certificates.

// minReserve is the room for the other files that change with such lists.
const minReserve = 256 << 10

func (f *Follower) locateReserve() string {
	return strings.TrimSuffix(f.cfg.Note, filepath.Ext(f.cfg.Note)) + ".reserve"
}

// writeRevocations writes new lists of revoked certificates, with the reserve if the disk is full.
func (f *Follower) writeRevocations(ctx context.Context, want Want, changes []change) error {
	err := f.write(ctx, want, changes, f.revised)
	if isFull := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT); !isFull || !f.releaseReserve() {
		return err
	}
	f.cfg.Log.Warn("the disk is full; using the room that is reserved for lists of revoked certificates")
	f.status.begin() // forgets the failures
	return f.write(ctx, want, changes, f.revised)
}

// releaseReserve reports whether there was a reserve.
func (f *Follower) releaseReserve() bool { return os.Remove(f.locateReserve()) == nil }

// keepReserve makes the reserve as large as the known lists need, or as the disk allows.
func (f *Follower) keepReserve() {
	if f.known == nil || !f.known.certified() {
		f.releaseReserve()
		return
	}
	size := int64(minReserve)
	for _, a := range f.known.CRLs {
		for _, list := range a.Lists {
			size += 4 * int64(len(list)) // as PEM, and with room to grow
		}
	}
	if err := growFile(f.locateReserve(), size); err != nil {
		f.cfg.Log.Debug("the reserve for lists of revoked certificates is not complete", zap.Error(err))
	}
}

// growFile appends random bytes, which no file system can compress.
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
