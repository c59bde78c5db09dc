package fetch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"orch/internal/lazyregexp"
	"orch/internal/wake"
	"orch/playbooks/packages"
)

// gitVersions returns the versions that a repository has tags for.
func gitVersions(ctx context.Context, address string) ([]string, error) {
	out, err := git(ctx, "", "ls-remote", "--tags", "--refs", "--", address)
	if err != nil {
		return nil, err
	}
	var all []string
	for line := range strings.Lines(string(out)) {
		_, tag, _ := strings.Cut(strings.TrimSpace(line), "refs/tags/v")
		if packages.CheckVersion(tag) == nil {
			all = append(all, tag)
		}
	}
	return all, nil
}

// unchanged makes `git archive` write files as they were committed. Otherwise their content would depend on settings
// and on the version of git.
const unchanged = "* -text -eol -ident -filter -export-subst -working-tree-encoding\n"

// gitContent fetches a tag without its history.
func gitContent(ctx context.Context, address, version string) (packages.Content, error) {
	dir, err := os.MkdirTemp("", "orch-git-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if _, err := git(ctx, dir, "init", "--quiet", "--bare", "--template="); err != nil {
		return nil, err
	}
	if err := os.Mkdir(filepath.Join(dir, "info"), 0o700); err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(dir, "info", "attributes"), []byte(unchanged), 0o600); err != nil {
		return nil, err
	}
	tag := "refs/tags/v" + version
	if _, err := git(ctx, dir, "fetch", "--quiet", "--depth=1", "--no-tags", "--", address, tag); err != nil {
		if strings.Contains(err.Error(), "couldn't find remote ref") {
			return nil, noTag(ctx, address, version)
		}
		return nil, err
	}
	files, err := git(ctx, dir, "archive", "--format=tar", "FETCH_HEAD")
	if err != nil {
		return nil, err
	}
	return packages.Unpack(bytes.NewReader(files), packages.AtTop)
}

// noTag returns the error for a missing version, with the newest one that there is.
func noTag(ctx context.Context, address, version string) error {
	text := fmt.Sprintf("it has no tag v%s", version)
	if all, err := gitVersions(ctx, address); err == nil && len(all) > 0 {
		text += "; its newest is v" + packages.Latest(all)
	}
	return errors.New(text)
}

// busy matches what git prints if a server limits requests or fails, which may be over soon.
var busy = lazyregexp.New(`returned error: (429|5\d\d)`)

// git runs git in the bare repository dir, if that is not empty, and returns its output. It retries like the client for
// registries.
func git(ctx context.Context, dir string, args ...string) ([]byte, error) {
	for attempt := 0; ; attempt++ {
		out, err := runGit(ctx, dir, args)
		if err == nil || attempt >= retries || !busy.MatchString(err.Error()) {
			return out, err
		}
		if !wake.Sleep(ctx, firstWait<<attempt) {
			return nil, ctx.Err()
		}
	}
}

func runGit(ctx context.Context, dir string, args []string) ([]byte, error) {
	var watch sync.WaitGroup
	defer watch.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	cmd, received := gitCommand(ctx, dir, args...), ""
	if args[0] == "fetch" { // git copies what it receives to this file
		received, _ = filepath.Abs(filepath.Join(dir, "received"))
		cmd.Env = append(cmd.Env, "GIT_TRACE_PACKFILE="+received)
	}
	watch.Go(func() {
		if awaitStall(ctx, received) {
			cancel(errGitStalled)
		}
	})
	if (args[0] == "fetch" || args[0] == "ls-remote") && !hasOwnSSH(ctx, dir) {
		cmd.Env = append(cmd.Env, "GIT_SSH_COMMAND=ssh -o BatchMode=yes -o ConnectTimeout=15 -o ServerAliveInterval=30")
	}
	var out, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &stderr
	err := cmd.Run()
	switch {
	case err == nil:
		return out.Bytes(), nil
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, exec.ErrNotFound):
		return nil, errors.New("git isn't installed: install it, or use an archive or a registry")
	}
	if text := strings.TrimSpace(stderr.String()); text != "" {
		return nil, errors.New(strings.TrimPrefix(text, "fatal: "))
	}
	return nil, err
}

func gitCommand(ctx context.Context, dir string, args ...string) *exec.Cmd {
	if dir != "" { // with safe.bareRepository=explicit, git uses a bare repository only if it is named
		args = append([]string{"--git-dir=."}, args...)
	}
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Dir = dir
	cmd.Env = gitEnv()
	cmd.WaitDelay = 5 * time.Second
	return cmd
}

// hasOwnSSH reports whether the user has chosen git's SSH command. GIT_SSH_COMMAND would override that choice.
func hasOwnSSH(ctx context.Context, dir string) bool {
	return os.Getenv("GIT_SSH_COMMAND") != "" || os.Getenv("GIT_SSH") != "" ||
		gitCommand(ctx, dir, "config", "--get", "core.sshCommand").Run() == nil
}

// gitEnv returns the environment for git: never ask, give up on servers that are silent, and run no other programs for
// strange addresses. Variables of a git hook that orch may run in are left out.
func gitEnv() []string {
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "GIT_DIR=") || strings.HasPrefix(v, "GIT_WORK_TREE=") ||
			strings.HasPrefix(v, "GIT_INDEX_FILE=")
	})
	return append(env, "LC_ALL=C", "GIT_TERMINAL_PROMPT=0", "GIT_ALLOW_PROTOCOL=https:http:ssh:git:file",
		"GIT_HTTP_LOW_SPEED_LIMIT=1000", "GIT_HTTP_LOW_SPEED_TIME=30")
}
