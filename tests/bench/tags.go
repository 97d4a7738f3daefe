package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	taggedNodes = 4
	manyGrants  = 200                    // half of them are certificates, and half are secrets
	tagTarget   = 20                     // processor time of all noded, in milliseconds
	tagRest     = 200 * time.Millisecond // a sample includes this time after the command
)

// grantlessStep is a command that changes no grant.
type grantlessStep struct {
	name   string
	target target
	args   func(round int, grantsFile string) []string
}

var grantlessSteps = []grantlessStep{
	{"a node's tag", tagTarget, func(round int, _ string) []string {
		return []string{"gnt-node", "add-tags", "node2", fmt.Sprint("unselected", round)}
	}},
	{"a cluster tag", tagTarget, func(round int, _ string) []string {
		return []string{"gnt-cluster", "add-tags", fmt.Sprint("unselected", round)}
	}},
	{"a repeated demotion", noTarget, func(int, string) []string { return []string{"gnt-node", "modify", "-C", "no", "node4"} }},
	{"the same grants file", noTarget, func(_ int, file string) []string { return []string{"gnt-cluster", "grants", "apply", file} }},
}

// measureTags compares this code with the last release: what commands that change no grant cost the nodes
// of a cluster with many grants.
func measureTags(ctx context.Context, rounds int) error {
	last, bin, err := buildLastRelease(ctx)
	if err != nil {
		return err
	}
	old, present := &fleet{name: last}, &fleet{name: "this code"}
	return old.keepUp(ctx, taggedNodes, bin, func() error {
		return present.keepUp(ctx, taggedNodes, "", func() error { return compareGrantlessSteps(ctx, rounds, old, present) })
	})
}

func compareGrantlessSteps(ctx context.Context, rounds int, old, present *fleet) error {
	file := filepath.Join(present.c.Dir(), "grants.toml")
	if err := os.WriteFile(file, []byte(formatManyGrants()), 0o600); err != nil {
		return err
	}
	fleets := []*fleet{old, present}
	for _, f := range fleets {
		if err := f.applyManyGrants(ctx, file); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}

	for _, s := range grantlessSteps {
		used := map[*fleet][]float64{}
		for round := range rounds {
			for _, f := range fleets {
				sample, err := f.measureNoded(ctx, s.args(round, file))
				if err != nil {
					return fmt.Errorf("%s: %s: %w", f.name, s.name, err)
				}
				used[f] = append(used[f], sample)
			}
			slices.Reverse(fleets)
		}

		figure := fmt.Sprintf("%s, %d grants, work of %d noded: ", s.name, manyGrants, taggedNodes)
		show(figure+old.name, "ms", used[old])
		showWithTarget(figure+present.name, "ms", used[present], s.target)
	}
	return nil
}

func formatManyGrants() string {
	var text strings.Builder
	text.WriteString("[authority.services]\n")
	for i := range manyGrants / 2 {
		fmt.Fprintf(&text, "[grant.certificate%d]\nto = ['all']\ncertificate = 'services'\n", i)
		fmt.Fprintf(&text, "[grant.secret%d]\nto = ['all']\nsecret = 'token'\n", i)
	}
	return text.String()
}

// applyManyGrants stores the secret and applies the grants file. It returns when all nodes have their files.
func (f *fleet) applyManyGrants(ctx context.Context, file string) error {
	if err := f.settle(ctx); err != nil { // the start of the other fleet may have caused an election
		return err
	}
	set := exec.CommandContext(ctx, filepath.Join(f.bin, "gnt-cluster"), "secret", "set", "token")
	set.Env, set.Stdin = append(os.Environ(), "ROLEKEY_ROOT="+f.master.Root), strings.NewReader("a value for the benchmark")
	if out, err := set.CombinedOutput(); err != nil {
		return fmt.Errorf("secret set: %w: %s", err, out)
	}

	// On a loaded machine the first attempt may exit with 3, which runStep tolerates.
	apply := step{args: []string{"gnt-cluster", "grants", "apply", file}}
	_, err := f.runStep(ctx, apply)
	if err == nil && f.late > 0 {
		_, err = f.command(ctx, apply.args...)
	}
	return errors.Join(err, f.awaitRest(ctx))
}

// measureNoded runs a command, and returns the processor time of all noded in milliseconds.
func (f *fleet) measureNoded(ctx context.Context, args []string) (float64, error) {
	before, beforeErr := readCPU(ctx, f.c)
	_, err := f.command(ctx, args...)
	restErr := wait(ctx, tagRest)
	after, afterErr := readCPU(ctx, f.c)
	return after.since(before).noded, errors.Join(beforeErr, err, restErr, afterErr)
}
