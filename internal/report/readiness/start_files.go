package readiness

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/task"
)

// The code in start_files*.go checks the files that a daemon needs for its next start. It compares the
// files with what the daemon holds in memory, and can rewrite them from memory. A daemon reads these
// files only once, so a lost file would otherwise go unnoticed until a restart.

// The requests on masterd's Unix socket that check and repair its startup files.
const (
	StartFilesQuery = "files"                   // query parameter that adds a Report to masterd's key status
	RewritePath     = "/local/v1/rewrite-files" // POST here to rewrite faulty files from memory
)

// FileKind classifies a faulty startup file by how it can be repaired.
type FileKind string

// The kinds of faulty startup files.
const (
	KindConfig       FileKind = "config"        // a configuration file, which only the administrator can correct
	KindNodeFile     FileKind = "node-file"     // a file that noded can rewrite from memory
	KindForeign      FileKind = "foreign"       // a KindNodeFile that contains another node's certificate
	KindCandidateKey FileKind = "candidate-key" // a key file that masterd can rewrite from memory
	KindKeyring      FileKind = "keyring"       // the keyring, on which all of masterd's state depends; masterd can rewrite it
	KindState        FileKind = "state"         // the cluster state, which only another candidate or a backup can replace
	KindForbidden    FileKind = "forbidden"     // a State file that masterd has no permission to read or write
	KindFolder       FileKind = "folder"        // masterd's whole directory; only starting masterd's systemd unit creates it
	KindWiped        FileKind = "wiped"         // the whole state directory, which neither daemon may create; it explains all other faults
	KindUnopened     FileKind = "unopened"      // a key or keyring that masterd cannot rewrite, because it is not in memory
)

// FileFault describes a missing or wrong file that would make a daemon fail, or lose data, at its next
// start.
type FileFault struct {
	Kind FileKind `json:"kind"`
	Text string   `json:"text"` // human-readable description of the fault
}

// StartFiles is the result of checking one node's startup files.
type StartFiles struct {
	Faults    []FileFault `json:"faults,omitempty"`
	Intact    bool        `json:"intact,omitempty"`    // true if masterd has the current state and could reload it from disk
	Unchecked string      `json:"unchecked,omitempty"` // human-readable reason why a candidate's masterd did not answer

	HasState   bool `json:"has_state,omitempty"`   // true if masterd holds a copy of the cluster state in memory
	NoSnapshot bool `json:"no_snapshot,omitempty"` // true if masterd has lost the snapshot that a new candidate would need
}

// HasFault reports whether r contains a fault of any of the given kinds. r may be nil.
func (r *StartFiles) HasFault(kinds ...FileKind) bool {
	return r != nil && slices.ContainsFunc(r.Faults, func(f FileFault) bool { return slices.Contains(kinds, f.Kind) })
}

// LacksSnapshot reports whether the node, as the master, could not send the cluster state to a new
// candidate. r may be nil.
func (r *StartFiles) LacksSnapshot() bool {
	return r != nil && (r.NoSnapshot || r.HasFault(KindFolder, KindWiped))
}

// ListCauses returns the faults to report. A Wiped fault replaces the faults of the files that were in
// the lost directory.
func (r *StartFiles) ListCauses() []FileFault {
	if !r.HasFault(KindWiped) {
		return r.Faults
	}
	return slices.DeleteFunc(slices.Clone(r.Faults), func(f FileFault) bool { return f.Kind != KindWiped && f.Kind != KindConfig })
}

// Errors of StartFile.Compare.
var (
	ErrDiffers = errors.New("it differs from what the daemon uses")
	ErrForeign = errors.New("it is the certificate of another node")
)

// StartFile is a file or directory that a daemon reads at startup.
type StartFile struct {
	Path    string
	Kind    FileKind
	Compare func() error // checks the file against the daemon's memory, without changing it
	Rewrite func() error // restores the file from memory; nil if the daemon lacks the content
}

// Number of attempts to compare a file, and the delay between them. Only a persistent difference is a
// fault, because a daemon that replaces a file does not update its disk and its memory atomically.
const (
	tries = 10
	pause = 100 * time.Millisecond
)

// failure is a file whose comparison has failed.
type failure struct {
	StartFile
	err error
}

func findFailures(ctx context.Context, files []StartFile) []failure {
	for try := 1; ; try++ {
		var failures []failure
		var again []StartFile
		for _, f := range files {
			if err := f.compare(); err != nil {
				failures = append(failures, failure{f, err})
				again = append(again, f)
			}
		}

		if len(failures) == 0 || try == tries {
			return failures
		}
		if err := task.Pause(ctx, pause, nil); err != nil {
			return failures
		}
		files = again
	}
}

func (f StartFile) compare() error {
	if info, err := os.Stat(f.Path); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
		return errors.New("it is a named pipe") // f.Compare would block when reading a pipe
	}
	return f.Compare()
}

// FindFileFaults returns a Fault for each of the files whose Compare function keeps failing. It does not
// modify any file.
func FindFileFaults(ctx context.Context, files []StartFile) (faults []FileFault) {
	for _, f := range findFailures(ctx, files) {
		fault := FileFault{Kind: f.Kind, Text: f.Path + ": " + f.err.Error()}
		switch _, err := os.Lstat(f.Path); {
		case errors.Is(err, fs.ErrNotExist):
			fault.Text = f.Path + " is missing"
		case errors.Is(f.err, ErrForeign):
			fault.Kind = KindForeign
		case f.Rewrite == nil && (errors.Is(f.err, fs.ErrPermission) || errors.Is(f.err, syscall.EROFS)):
			fault.Kind = KindForbidden
		}
		faults = append(faults, fault)
	}

	return faults
}

// RewriteFaulty rewrites each file that fails its comparison, provided that the daemon has the content
// in memory. It passes the result of each rewrite to the given callback.
func RewriteFaulty(ctx context.Context, files []StartFile, note func(done string, err error)) {
	for _, f := range findFailures(ctx, files) {
		if f.Rewrite != nil && ctx.Err() == nil {
			note("wrote "+f.Path+" again", f.Rewrite())
		}
	}
}

// RequireEqual is a helper for StartFile.Compare functions. err is the error from reading the file, and is
// returned if it is not nil. Otherwise RequireEqual returns nil if the argument equal is true, and
// ErrDiffers if it is false.
func RequireEqual(equal bool, err error) error {
	if err == nil && !equal {
		return ErrDiffers
	}
	return err
}

// DescribeCause returns the summary message under which faults of kind k are grouped when they are
// reported.
func (k FileKind) DescribeCause() string {
	if k == KindWiped {
		return "this node has lost all its files, and runs only from its daemons' memory"
	}
	if k == KindKeyring || k == KindState || k == KindForbidden || k == KindFolder {
		return "masterd cannot load its copy of the cluster state at the next start"
	}
	return "a file that the next start needs is missing or wrong"
}

const noRestart = "do not restart the daemons or the machine yet"

// ListFileRemedies returns the repair steps for a kind of fault that are safe regardless of what data the
// other nodes hold. For State, Folder, Wiped and Unopened, the caller adds the steps that replace the
// lost data. backupOn is the node on which the user is advised to make a backup.
func ListFileRemedies(kind FileKind, backupOn string) []finding.Remedy {
	repair := finding.RunInCluster("gnt-cluster verify --repair")
	backup := AdviseBackup(backupOn)

	switch kind {
	case KindNodeFile, KindForeign, KindCandidateKey:
		return []finding.Remedy{repair.WithCondition(noRestart + "; to write the file again")}
	case KindKeyring:
		return []finding.Remedy{backup, repair.WithCondition("then, to write the file again")}
	case KindState, KindFolder, KindWiped:
		return []finding.Remedy{backup}
	case KindUnopened:
		return []finding.Remedy{finding.GiveAdvice("if you have a copy of the file, put it back")}
	case KindForbidden:
		return []finding.Remedy{backup, finding.GiveAdvice("then let masterd's user own, read and write the file and its directory, on a writable file system")}
	}
	return []finding.Remedy{finding.GiveAdvice(noRestart + "; first correct the file")}
}
