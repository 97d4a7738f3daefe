// Package startfiles compares the files that a daemon needs for its next start with what it uses,
// and writes them again from its memory. A daemon reads them only once, so their loss has no
// effect until it is restarted.
package startfiles

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/task"
)

// The calls on masterd's socket.
const (
	Query       = "files"                   // the parameter that adds a Report to the state of its keys
	RewritePath = "/local/v1/rewrite-files" // POST
)

// Kind selects the remedy of a fault.
type Kind string

// The kinds.
const (
	Config       Kind = "config"        // only the administrator can correct it
	NodeFile     Kind = "node-file"     // noded can write it again
	Foreign      Kind = "foreign"       // a NodeFile with the certificate of another node
	CandidateKey Kind = "candidate-key" // masterd can write it again
	Keyring      Kind = "keyring"       // masterd can write it again, and all its state depends on it
	State        Kind = "state"         // only another candidate or a backup can replace it
	Forbidden    Kind = "forbidden"     // State that masterd has no permission to read or write
	Folder       Kind = "folder"        // masterd's whole folder, which only the start of its unit can create
	Unopened     Kind = "unopened"      // a key or keyring that masterd does not have in memory either
)

// Fault is a file with which the next start would fail, or would lose something.
type Fault struct {
	Kind Kind   `json:"kind"`
	Text string `json:"text"` // for people
}

// Report is the result for one node. Releases up to 0.6.0 send none.
type Report struct {
	Faults    []Fault `json:"faults,omitempty"`
	Intact    bool    `json:"intact,omitempty"`    // masterd has the current state, and could load it again
	Unchecked string  `json:"unchecked,omitempty"` // for people: why a candidate's masterd has not answered

	OlderMasterd bool `json:"older_masterd,omitempty"` // its release does not compare its files
}

// HasFault reports whether a fault has one of the kinds. r may be nil.
func (r *Report) HasFault(kinds ...Kind) bool {
	return r != nil && slices.ContainsFunc(r.Faults, func(f Fault) bool { return slices.Contains(kinds, f.Kind) })
}

// Errors of File.Compare.
var (
	ErrDiffers = errors.New("it differs from what the daemon uses")
	ErrForeign = errors.New("it is the certificate of another node")
)

// File is a file or folder that a start reads.
type File struct {
	Path    string
	Kind    Kind
	Compare func() error // changes nothing
	Rewrite func() error // nil: the daemon does not have the content
}

// A daemon that replaces a file changes its disk and its memory one after the other. So a
// difference counts only if it lasts.
const (
	tries = 10
	pause = 100 * time.Millisecond
)

// failure is a file whose comparison has failed.
type failure struct {
	File
	err error
}

func findFailures(ctx context.Context, files []File) []failure {
	for try := 1; ; try++ {
		var failures []failure
		var again []File
		for _, f := range files {
			if err := f.compare(); err != nil {
				failures = append(failures, failure{f, err})
				again = append(again, f)
			}
		}

		if len(failures) == 0 || try == tries {
			return failures
		}
		if err := task.Pause(ctx, pause); err != nil {
			return failures
		}
		files = again
	}
}

func (f File) compare() error {
	if info, err := os.Stat(f.Path); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
		return errors.New("it is a named pipe") // reading it would block
	}
	return f.Compare()
}

// FindFaults compares the files, and changes none.
func FindFaults(ctx context.Context, files []File) (faults []Fault) {
	for _, f := range findFailures(ctx, files) {
		fault := Fault{Kind: f.Kind, Text: f.Path + ": " + f.err.Error()}
		switch _, err := os.Lstat(f.Path); {
		case errors.Is(err, fs.ErrNotExist):
			fault.Text = f.Path + " is missing"
		case errors.Is(f.err, ErrForeign):
			fault.Kind = Foreign
		case f.Rewrite == nil && (errors.Is(f.err, fs.ErrPermission) || errors.Is(f.err, syscall.EROFS)):
			fault.Kind = Forbidden
		}
		faults = append(faults, fault)
	}
	return faults
}

// RewriteFaulty writes those of the faulty files again whose content the daemon has. It tells note
// the result for each.
func RewriteFaulty(ctx context.Context, files []File, note func(done string, err error)) {
	for _, f := range findFailures(ctx, files) {
		if f.Rewrite != nil && ctx.Err() == nil {
			note("wrote "+f.Path+" again", f.Rewrite())
		}
	}
}

// RequireEqual returns the error of reading a file, or else ErrDiffers unless its content is equal.
func RequireEqual(equal bool, err error) error {
	if err == nil && !equal {
		return ErrDiffers
	}
	return err
}

// DescribeCause returns the text under which the faults of a kind are grouped.
func (k Kind) DescribeCause() string {
	if k == Keyring || k == State || k == Forbidden || k == Folder {
		return "masterd cannot load its copy of the cluster state at the next start"
	}
	return "a file that the next start needs is missing or wrong"
}

// ListRemedies returns the steps that are safe whatever the other nodes hold. For State, Folder and
// Unopened, the caller adds those that replace it. The backup is made on the node backupOn.
func ListRemedies(kind Kind, backupOn string) []finding.Remedy {
	const warning = "do not restart the daemons or the machine yet"
	repair := finding.RunInCluster("gnt-cluster verify --repair")
	backup := finding.RunOnNode(backupOn, "gnt-cluster backup FILE --recipient KEY").WithCondition(warning + "; first")

	switch kind {
	case NodeFile, Foreign, CandidateKey:
		return []finding.Remedy{repair.WithCondition(warning + "; to write the file again")}
	case Keyring:
		return []finding.Remedy{backup, repair.WithCondition("then, to write the file again")}
	case State, Folder:
		return []finding.Remedy{backup}
	case Unopened:
		return []finding.Remedy{finding.GiveAdvice("if you have a copy of the file, put it back")}
	case Forbidden:
		return []finding.Remedy{backup, finding.GiveAdvice("then let masterd's user own, read and write the file and its directory, on a writable file system")}
	}
	return []finding.Remedy{finding.GiveAdvice(warning + "; first correct the file")}
}
