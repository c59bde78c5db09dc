package main

import (
	"fmt"
	"os/exec"
	"strings"
)

// changesSince returns the files that were added, edited or deleted since the checkout branched off from base, whether
// that is committed or not.
func changesSince(base string) ([]string, error) {
	fork, err := output("git", "merge-base", "--end-of-options", base, "HEAD")
	if err != nil {
		return nil, fmt.Errorf("cannot compare with %q: %w; name a branch or commit with BASE=", base, err)
	}
	// With --no-renames, a file that has moved counts in both of its folders.
	tracked, err := output("git", "diff", "--name-only", "--no-renames", "-z", strings.TrimSpace(fork), "--")
	if err != nil {
		return nil, err
	}
	untracked, err := output("git", "ls-files", "--others", "--exclude-standard", "-z")
	if err != nil {
		return nil, err
	}
	return strings.FieldsFunc(tracked+untracked, func(r rune) bool { return r == 0 }), nil
}

// output runs a subcommand of a program, and returns what it prints.
func output(program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil && stderr.Len() > 0 {
		return "", fmt.Errorf("%s %s: %s", program, args[0], strings.TrimSpace(stderr.String()))
	}
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", program, args[0], err)
	}
	return string(out), nil
}
