package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// A change is a file that was added, edited or deleted.
type change struct {
	path string
	// content is the file's old text followed by its new one. Removing a lock matters as much as adding one.
	content []byte
}

// changesSince returns what has changed since the checkout branched off from base, whether it is committed or not.
func changesSince(base string) ([]change, error) {
	fork, err := git("merge-base", "--end-of-options", base, "HEAD")
	if err != nil {
		return nil, fmt.Errorf("cannot compare with %q: %w; name a branch or commit with BASE=", base, err)
	}
	fork = strings.TrimSpace(fork)

	// With --no-renames, a file that has moved counts in both of its folders.
	tracked, err := git("diff", "--name-only", "--no-renames", "-z", fork, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := git("ls-files", "--others", "--exclude-standard", "-z")
	if err != nil {
		return nil, err
	}
	var changes []change
	for path := range strings.SplitSeq(tracked+untracked, "\x00") {
		if path == "" {
			continue
		}
		before, _ := git("cat-file", "blob", fork+":"+path) // a new file has no old text
		after, _ := os.ReadFile(path)                       // and a deleted one has no new text
		changes = append(changes, change{path: path, content: append([]byte(before), after...)})
	}
	return changes, nil
}

func git(args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil && stderr.Len() > 0 {
		return "", fmt.Errorf("git %s: %s", args[0], strings.TrimSpace(stderr.String()))
	}
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return string(out), nil
}
