package build

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
)

// ErrShallowClone means that a repository lacks the commits that could show a deletion.
var ErrShallowClone = errors.New(
	"a shallow clone lacks that history (`git fetch --unshallow` gets it, as does `fetch-depth: 0` in GitHub Actions)")

// DeletedFiles returns those of some files that are missing from a folder because somebody has deleted them: Git has
// tracked them on this branch, and doesn't ignore them now. The others may only be missing from this checkout. Outside
// a repository, it returns none. With ErrShallowClone, it returns those that it is sure of.
func DeletedFiles(ctx context.Context, dir string, missing []string) ([]string, error) {
	dir, err := realPath(dir)
	if err != nil || gitRoot(dir) == "" {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, gitTimeout)
	defer cancel()

	// After `git rm --cached` and a line in .gitignore, the history has a deletion, but the file is meant to stay.
	candidates, err := withoutIgnored(ctx, dir, missing)
	if err != nil || len(candidates) == 0 {
		return nil, err
	}
	list := func(command ...string) ([]string, error) {
		args := slices.Concat([]string{"--literal-pathspecs"}, command, []string{"-z", "--"}, candidates)
		out, err := git(ctx, dir, args...)
		return strings.Split(out, "\x00"), err
	}
	inIndex, err := list("ls-files")
	if err != nil {
		return nil, err
	}
	unstaged, err := list("ls-files", "--deleted") // without the files that a sparse checkout leaves out
	if err != nil {
		return nil, err
	}
	inHistory, err := list("log", "--format=", "--name-only", "--relative", "--root", "--full-history", "--no-renames",
		"--no-show-signature")
	if err != nil {
		return nil, err
	}

	var deleted []string
	for _, name := range candidates {
		hasLeftIndex := slices.Contains(inHistory, name) && !slices.Contains(inIndex, name)
		if hasLeftIndex || slices.Contains(unstaged, name) {
			deleted = append(deleted, name)
		}
	}
	if len(deleted) == len(candidates) {
		return deleted, nil
	}
	isShallow, err := git(ctx, dir, "rev-parse", "--is-shallow-repository")
	if strings.TrimSpace(isShallow) == "true" {
		return deleted, ErrShallowClone
	}
	return deleted, err
}

// withoutIgnored returns those of some paths in a folder that Git doesn't ignore.
func withoutIgnored(ctx context.Context, dir string, names []string) (rest []string, err error) {
	const notIgnored = 1 // https://git-scm.com/docs/git-check-ignore#_exit_status
	for _, name := range names {
		_, err := git(ctx, dir, "check-ignore", "--quiet", "--", "./"+name)
		var exit *exec.ExitError
		if errors.As(err, &exit) && exit.ExitCode() == notIgnored {
			rest = append(rest, name)
		} else if err != nil {
			return nil, err
		}
	}
	return rest, nil
}
