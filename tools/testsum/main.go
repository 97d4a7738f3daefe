// Command testsum reads the output of `go test -json` on standard input, or of several that
// run at the same time from the files in its arguments, which may be pipes. It
// prints one line for each package, everything that a failed test printed, the
// slowest tests, and as its last line
//
//	N passed, N failed, N skipped
//
// It exits with 1 if anything failed: a test, a build, a package that ended
// without a verdict, or the whole run by not containing a single test. Tests
// with subtests count through their subtests.
//
// If ROLEKEY_SKIPS names a file such as .ci/skips, a skip that it does not list
// counts as a failure.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
)

func main() {
	ok, err := sum(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "testsum:", err)
	}
	if err != nil || !ok {
		os.Exit(1)
	}
}

func sum(names []string) (bool, error) {
	skips, err := loadSkips()
	if err != nil {
		return false, err
	}
	if len(names) == 0 {
		return run(os.Stdout, skips, os.Stdin)
	}
	files := make([]io.Reader, 0, len(names))
	for _, name := range names {
		f, err := os.Open(name)
		if err != nil {
			return false, fmt.Errorf("read test output: %w", err)
		}
		defer f.Close()
		files = append(files, f)
	}
	return run(os.Stdout, skips, files...)
}

// run reads all files at the same time, and reports whether all tests succeeded.
func run(out io.Writer, skips *skipList, files ...io.Reader) (bool, error) {
	w := bufio.NewWriter(out)
	s := &summary{out: w, skips: skips}
	errs := make(chan error)
	for _, f := range files {
		go func() { errs <- s.read(w, f) }()
	}
	var err error
	for range files {
		err = errors.Join(err, <-errs)
	}
	if err != nil {
		return false, err
	}
	ok := s.end()
	if err := w.Flush(); err != nil {
		return false, fmt.Errorf("write summary: %w", err)
	}
	return ok, nil
}

// read adds one file to the summary. It prints each package as soon as it ends.
func (s *summary) read(w *bufio.Writer, file io.Reader) error {
	in, r := s.open(), bufio.NewReader(file)
	for {
		line, err := r.ReadBytes('\n')
		if err != nil && err != io.EOF {
			return fmt.Errorf("read test output: %w", err)
		}
		s.mu.Lock()
		if len(line) > 0 {
			in.line(line)
		}
		if err == io.EOF {
			in.close()
		}
		flushErr := w.Flush()
		s.mu.Unlock()
		if flushErr != nil {
			return fmt.Errorf("write summary: %w", flushErr)
		}
		if err == io.EOF {
			return nil
		}
	}
}
