package e2e

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// The tests are dealt out to shares by their names. Each share has a process and clusters of its
// own, and -parallel says how many run side by side.
const shares = 3

// ownCluster matches the tests of the first share. They use other clusters than the large one.
var ownCluster = regexp.MustCompile(`Machines|^TestFoundAndJoin$|^TestStoryWithRaceDetector$|^TestRoutineCommandsAreBrief$`)

// share is a part of the tests.
type share struct {
	tests []string // nil: those that -run names
	both  bool     // they need the small cluster, too
	own   bool     // they do not use the large cluster
	out   *os.File
	done  chan error
	code  int
}

// deal deals out the chosen tests.
func deal() ([]*share, error) {
	run := flag.Lookup("test.run").Value.String()
	if strings.Contains(run, "/") { // one test is meant, and some of its subtests
		return []*share{{both: true}}, nil
	}
	if !suite.Includes(suite.Slow) { // the few quick tests need only the large cluster
		return []*share{{}}, nil
	}
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find own program: %w", err)
	}
	list, err := exec.Command(self, "-test.list", cmp.Or(run, ".")).Output()
	if err != nil {
		return nil, fmt.Errorf("list the tests: %w", err)
	}
	var names [shares][]string
	skip, err := regexp.Compile(cmp.Or(flag.Lookup("test.skip").Value.String(), "^$"))
	if err != nil {
		return nil, fmt.Errorf("-skip: %w", err)
	}
	for _, name := range slices.DeleteFunc(strings.Fields(string(list)), skip.MatchString) {
		i := 0
		if !ownCluster.MatchString(name) {
			i = 1 + suite.ChoosePart(name, shares-1)
		}
		names[i] = append(names[i], name)
	}
	var all []*share
	for i, part := range names {
		if len(part) > 0 {
			all = append(all, &share{tests: part, own: i == 0, both: slices.Contains(part, "TestFoundAndJoin")})
		}
	}
	return all, nil
}

// runShares runs all shares. It prints at once what the first one says, and then what the
// others said, because go test must know which test says what.
func runShares() (code int, err error) {
	base, err := os.MkdirTemp("", "e2e-")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(base)
	all, err := deal()
	if err != nil {
		return 1, err
	}
	if suite.Includes(suite.Slow) {
		// There is no network inside the clusters. The tests that need the client report a failure.
		_ = exec.Command("../../tools/install/fetch-ganeti-client.sh").Run()
	}
	slots := make(chan struct{}, flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int))
	for i, s := range all {
		s.done, s.out = make(chan error, 1), os.Stdout
		if i > 0 {
			if s.out, err = os.Create(filepath.Join(base, fmt.Sprint("output", i))); err != nil {
				return 1, err
			}
			defer s.out.Close()
		}
		slots <- struct{}{}
		go func() {
			s.done <- s.run(filepath.Join(base, fmt.Sprint(i)))
			<-slots
		}()
	}
	for i, s := range all {
		err = errors.Join(err, <-s.done)
		code = max(code, s.code)
		if i > 0 {
			_, copyErr := io.Copy(os.Stdout, io.NewSectionReader(s.out, 0, 1<<40))
			err = errors.Join(err, copyErr)
		}
	}
	return code, err
}

// run runs the tests of a share. A test that fails may have damaged the clusters, so the tests
// after it get new ones.
func (s *share) run(base string) error {
	progress := base + ".progress"
	for round := 0; ; round++ {
		if err := os.WriteFile(progress, nil, 0o600); err != nil {
			return err
		}
		code, err := s.runUntilFailure(fmt.Sprint(base, "-", round), progress)
		if s.code = max(s.code, code); err != nil || code == 0 || len(s.tests) == 0 {
			return err
		}
		last, err := os.ReadFile(progress)
		if err != nil {
			return err
		}
		if s.tests = s.tests[max(slices.Index(s.tests, string(last)), 0)+1:]; len(s.tests) == 0 {
			return nil
		}
	}
}

// runUntilFailure starts the clusters and runs this program again inside.
func (s *share) runUntilFailure(base, progress string) (code int, err error) {
	ctx := context.Background()
	if err := os.Mkdir(base, 0o700); err != nil {
		return 1, err
	}
	large, small, err := s.bringUp(ctx, base)
	defer func() {
		for _, c := range []*lab.Cluster{large, small} {
			if c != nil {
				err = errors.Join(err, c.Down(ctx))
			}
		}
	}()
	if err != nil {
		return 1, err
	}
	dir := ""
	if small != nil {
		dir = small.Dir()
	}
	args := slices.Concat([]string{dir, progress}, os.Args[1:], []string{"-test.failfast"})
	if s.tests != nil {
		args = append(args, "-test.run=^("+strings.Join(s.tests, "|")+")$")
	}
	return kit.InsideTo(ctx, large, s.out, s.out, "tests", args...)
}

// bringUp starts the clusters. The large one is complete. In the small one only the
// daemons run, because the tests create that cluster. Its folder has a space and 120
// characters.
func (s *share) bringUp(ctx context.Context, base string) (large, small *lab.Cluster, err error) {
	var g errgroup.Group
	g.Go(func() (err error) {
		cfg := lab.Config{Nodes: 5, Dir: filepath.Join(base, "large"), CandidatePoolSize: 3, MapLease: lease, Progress: s.out}
		if s.own { // only its namespaces are needed
			cfg.Nodes, cfg.Bare = 1, true
		}
		large, err = lab.Up(ctx, cfg)
		return err
	})
	if s.both {
		narrow := filepath.Join(base, "a directory ")
		narrow += strings.Repeat("x", 120-len(narrow))
		g.Go(func() (err error) {
			small, err = lab.Up(ctx, lab.Config{Nodes: 3, Dir: narrow, Bare: true})
			return err
		})
	}
	return large, small, g.Wait()
}
