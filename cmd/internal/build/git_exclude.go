package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"orch/internal/shellwords"
	"orch/internal/sizelimit"
)

// KeepOutOfGit makes Git ignore a file, which needn't exist yet, or returns an error if a commit could still include
// it. It adds to the repository's info/exclude, which is neither committed nor deployed.
func KeepOutOfGit(ctx context.Context, file string) error {
	path, err := realPath(file)
	if err != nil {
		folder, err := realPath(filepath.Dir(file))
		if err != nil {
			return nil // nothing can be written there either
		}
		path = filepath.Join(folder, filepath.Base(file))
	}
	root := gitRoot(filepath.Dir(path))
	if root == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, gitTimeout)
	defer cancel()
	name, _ := below(root, path)
	tracked, err := git(ctx, root, "--literal-pathspecs", "ls-files", "--", name)
	if tracked != "" {
		return fmt.Errorf("refusing to write a key, because Git tracks %s: run `git rm --cached %s`, or name "+
			"another file", file, shellwords.Quote(file))
	}
	if err == nil {
		err = exclude(ctx, root, name)
	}
	if err != nil {
		return fmt.Errorf("cannot keep %s out of Git: %w; name a file outside %s", file, err, root)
	}
	return nil
}

// escapePattern quotes what is special in a pattern: https://git-scm.com/docs/gitignore#_pattern_format.
var escapePattern = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, " ", `\ `, "\n", "?").Replace

// exclude makes the repository at root ignore an untracked file. name is its path from there.
func exclude(ctx context.Context, root, name string) error {
	if isIgnored, err := isIgnoredByGit(ctx, root, name); isIgnored || err != nil {
		return err
	}
	list, err := git(ctx, root, "rev-parse", "--git-path", "info/exclude")
	if err != nil {
		return err
	}
	list = resolve(root, strings.TrimSuffix(list, "\n"))
	if err := appendLine(list, "/"+escapePattern(filepath.ToSlash(name))); err != nil {
		return err
	}
	if isIgnored, err := isIgnoredByGit(ctx, root, name); isIgnored || err != nil {
		return err
	}
	return errors.New("a rule in .gitignore that starts with ! includes it")
}

func isIgnoredByGit(ctx context.Context, root, name string) (bool, error) {
	const notIgnored = 1 // https://git-scm.com/docs/git-check-ignore#_exit_status
	_, err := git(ctx, root, "check-ignore", "--quiet", "--no-index", "--", "./"+name)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == notIgnored {
		return false, nil
	}
	return err == nil, err
}

// appendLine adds a line to a file, unless it has that line.
func appendLine(path, line string) error {
	old, _ := sizelimit.Text.ReadFile(path) // it may not exist yet
	if slices.Contains(strings.Split(string(old), "\n"), line) {
		return nil
	}
	if len(old) > 0 && old[len(old)-1] != '\n' {
		line = "\n" + line
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o666)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, line)
	return errors.Join(err, file.Close())
}
