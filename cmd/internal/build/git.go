package build

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/sizelimit"
)

const (
	gitTimeout   = 10 * time.Second // for each repository
	maxGitOutput = 16 << 20         // bytes
)

// Commits returns the commit of the playbook at path, and of the services that are built from other repositories.
// What git can't tell stays empty, with a note in log: it is no reason not to deploy.
func Commits(ctx context.Context, log io.Writer, path string, bundle *api.Bundle, stack *api.StackSpec) *api.Source {
	dir, err := realPath(filepath.Dir(path))
	if err != nil {
		fmt.Fprintf(log, "Note: the commit of %s is not recorded: %v\n", path, err)
		return &api.Source{}
	}
	trees := &workTrees{log: log, byRoot: map[string]*workTree{}, unknown: &workTree{source: &api.Source{}}}
	// The playbook's tree has to be read first: each is read once, and only this call checks that git tracks the
	// playbook.
	own := trees.containing(ctx, dir, filepath.Join(dir, filepath.Base(path)))
	for _, f := range bundle.GetFiles() {
		if file, err := filepath.Rel(filepath.Dir(bundle.Root), f.Path); err == nil {
			own.markDirtyIf(func(untracked string) bool { return isWithin(untracked, filepath.Join(dir, file)) })
		}
	}
	services := map[string]*api.Source{}
	for _, b := range spec.Builds(stack) {
		if b.Spec.Context == "" || spec.IsLibrary(b.Spec.Context) {
			if len(b.Spec.Command) > 0 && len(own.untracked) > 0 {
				own.source.Dirty = true // a command may read any file
			}
			continue
		}
		in, err := locate(dir, b.Spec)
		if err != nil { // Run reports it
			continue
		}
		t := trees.containing(ctx, in.context, "")
		t.markDirtyIf(func(untracked string) bool {
			_, isHashed := in.find(untracked)
			// Git lists an untracked folder without its contents, which may be the whole context or the Dockerfile.
			return isHashed || isWithin(untracked, in.context) || isWithin(untracked, in.dockerfile)
		})
		for _, svc := range b.Services {
			isSidecar := spec.Find(stack.Services, svc.Name) == nil
			if t != own && !isSidecar {
				services[svc.Name] = t.source
			}
		}
	}
	own.source.Services = services
	return own.source
}

// workTrees reads each repository once.
type workTrees struct {
	log     io.Writer
	byRoot  map[string]*workTree
	unknown *workTree // shared by all folders whose commit is unknown
}

// containing returns the tree that a folder is in, which is never nil. playbook is as in readTree.
func (w *workTrees) containing(ctx context.Context, folder, playbook string) *workTree {
	root := gitRoot(folder)
	if root == "" {
		return w.unknown
	}
	if t := w.byRoot[root]; t != nil {
		return t
	}
	t, err := readTree(ctx, root, playbook)
	if err != nil && ctx.Err() == nil {
		fmt.Fprintf(w.log, "Note: the commit of %s is not recorded: %v\n", root, err)
	}
	if t == nil {
		t = w.unknown
	}
	w.byRoot[root] = t
	return t
}

// workTree is the state of a repository's working tree.
type workTree struct {
	source    *api.Source
	untracked []string // absolute paths of files and folders
}

// markDirtyIf marks the tree as dirty if an untracked path is deployed. Others, such as a saved plan, don't matter.
func (t *workTree) markDirtyIf(isDeployed func(untracked string) bool) {
	t.source.Dirty = t.source.Dirty || slices.ContainsFunc(t.untracked, isDeployed)
}

func isWithin(folder, path string) bool {
	_, isInside := below(folder, path)
	return isInside
}

// gitRoot returns the top of the working tree that contains a folder, or "". So git only runs where it is used.
func gitRoot(folder string) string {
	for !exists(filepath.Join(folder, ".git")) {
		if folder == filepath.Dir(folder) {
			return ""
		}
		folder = filepath.Dir(folder)
	}
	return folder
}

// readTree returns the state of a working tree, or nil if it has no commit yet. If it has the playbook, git must track
// that file for the tree to be clean.
func readTree(ctx context.Context, root, playbook string) (*workTree, error) {
	ctx, cancel := context.WithTimeout(ctx, gitTimeout)
	defer cancel()
	options, err := withoutOwnFilters(ctx, root)
	if err != nil {
		return nil, err
	}
	// https://git-scm.com/docs/git-status#_porcelain_format_version_2
	status, err := git(ctx, root, append(options, "status", "--porcelain=v2", "-z", "--branch", "--no-ahead-behind",
		"--no-renames", "--untracked-files=normal", "--ignore-submodules=dirty")...)
	if err != nil {
		return nil, err
	}
	t := parseStatus(status, root)
	if t.source.Commit == "(initial)" {
		return nil, nil
	}
	subject, err := git(ctx, root, "log", "-1", "--no-show-signature", "--encoding=UTF-8", "--format=%s",
		t.source.Commit, "--")
	if err != nil {
		return nil, err
	}
	t.source.Subject = spec.SourceLine(subject)
	if playbook != "" && !t.source.Dirty { // the status doesn't list ignored files
		tracked, err := git(ctx, root, "--literal-pathspecs", "ls-files", "--", playbook)
		if err != nil {
			return nil, err
		}
		t.source.Dirty = tracked == ""
	}
	if !t.source.Dirty && exists(filepath.Join(root, ".gitmodules")) {
		if t.source.Dirty, err = hasDirtySubmodule(ctx, root); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// parseStatus parses the output of `git status`. Any line but a header or an untracked path is a changed file.
func parseStatus(status, root string) *workTree {
	t := &workTree{source: &api.Source{}}
	for line := range strings.SplitSeq(status, "\x00") {
		if id, ok := strings.CutPrefix(line, "# branch.oid "); ok {
			t.source.Commit = id
		} else if path, ok := strings.CutPrefix(line, "? "); ok {
			t.untracked = append(t.untracked, filepath.Join(root, path))
		} else if line != "" && line[0] != '#' {
			t.source.Dirty = true
		}
	}
	return t
}

// submoduleMode is the file mode of a submodule in Git's index.
const submoduleMode = "160000"

// hasDirtySubmodule reads each submodule on its own, because `git status` would run their filters.
func hasDirtySubmodule(ctx context.Context, root string) (bool, error) {
	files, err := git(ctx, root, "ls-files", "--stage", "-z")
	if err != nil {
		return false, err
	}
	for line := range strings.SplitSeq(files, "\x00") {
		_, path, _ := strings.Cut(line, "\t")
		if !strings.HasPrefix(line, submoduleMode+" ") || !exists(filepath.Join(root, path, ".git")) {
			continue
		}
		t, err := readTree(ctx, filepath.Join(root, path), "")
		if err != nil {
			return false, err
		}
		if t != nil && t.source.Dirty {
			return true, nil
		}
	}
	return false, nil
}

// git returns the output of a command that only reads the repository at root.
func git(ctx context.Context, root string, args ...string) (string, error) {
	// Without these options, git writes into .git, which changes the hash of a build context that includes it.
	cmd := exec.CommandContext(ctx, "git", append([]string{"--no-optional-locks", "-c", "core.fsmonitor="}, args...)...)
	cmd.Dir, cmd.WaitDelay = root, time.Second
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool { // in a hook, they name the hook's repository
		name, _, _ := strings.Cut(v, "=")
		return slices.Contains([]string{"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY"}, name) ||
			name == "GIT_CONFIG" // it would hide the repository's settings from `git config` alone
	})
	// A partial clone must not fetch what it lacks. Older versions of git only know the second variable.
	cmd.Env = append(cmd.Env, "GIT_NO_LAZY_FETCH=1", "GIT_ALLOW_PROTOCOL=")
	stdout, stderr, err := sizelimit.Limit{Max: maxGitOutput, Hint: "add generated files to .gitignore"}.Output(cmd)
	switch {
	case err == nil:
		return string(stdout), nil
	case ctx.Err() != nil:
		return "", fmt.Errorf("git took more than %s", gitTimeout)
	case errors.Is(err, exec.ErrNotFound):
		return "", errors.New("git is not installed")
	case len(stderr) > 0:
		err = errors.New(strings.TrimPrefix(strings.TrimSpace(string(stderr)), "fatal: "))
	}
	return "", fmt.Errorf("git: %w", err)
}
