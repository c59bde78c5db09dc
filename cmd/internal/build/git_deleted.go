package build

import (
	"context"
	"errors"
	"maps"
	"os/exec"
	"slices"
	"strings"
)

// ErrShallowClone means that a repository lacks the commits that could show a deletion.
var ErrShallowClone = errors.New(
	"a shallow clone lacks that history (`git fetch --unshallow` gets it, as does `fetch-depth: 0` in GitHub Actions)")

// FileOrigin is what a stack's releases say about where a deployed file has come from.
type FileOrigin int

// The origins of a file.
const (
	UnknownOrigin FileOrigin = iota // it may only exist on somebody's laptop
	FromCommit
)

// TrackedFiles returns the paths that Git tracks in a folder. Outside a repository, it returns none.
func TrackedFiles(ctx context.Context, dir string) ([]string, error) {
	dir, err := realPath(dir)
	if err != nil || gitRoot(dir) == "" {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, gitTimeout)
	defer cancel()
	out, err := git(ctx, dir, "ls-files", "-z")
	return strings.FieldsFunc(out, func(r rune) bool { return r == 0 }), err
}

// DeletedFiles returns the missing files of a folder that somebody has deleted: Git has tracked them on this branch,
// and doesn't ignore them now. The others may only be missing from this checkout. Outside a repository, it returns
// none. With ErrShallowClone, it returns the ones that it is sure of.
func DeletedFiles(ctx context.Context, dir string, missing map[string]FileOrigin) ([]string, error) {
	dir, err := realPath(dir)
	if err != nil || gitRoot(dir) == "" {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, gitTimeout)
	defer cancel()

	// After `git rm --cached` and a line in .gitignore, the history has a deletion, but the file is meant to stay.
	candidates, err := withoutIgnored(ctx, dir, slices.Sorted(maps.Keys(missing)))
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
	shallow, err := git(ctx, dir, "rev-parse", "--is-shallow-repository")
	if err != nil {
		return nil, err
	}
	isShallow := strings.TrimSpace(shallow) == "true"

	var deleted []string
	for _, name := range candidates {
		// CI usually clones just the newest commit. The commits that were deployed then stand in for the history.
		wasTracked := slices.Contains(inHistory, name) || (isShallow && missing[name] == FromCommit)
		hasLeftIndex := wasTracked && !slices.Contains(inIndex, name)
		if hasLeftIndex || slices.Contains(unstaged, name) {
			deleted = append(deleted, name)
		}
	}
	if isShallow && len(deleted) < len(candidates) {
		return deleted, ErrShallowClone
	}
	return deleted, nil
}

// withoutIgnored drops the paths that Git ignores in a folder.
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
