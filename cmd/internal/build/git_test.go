package build

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/testneed"
)

// checkout returns the folder "shop" with a playbook and a context in one commit, after a script has run in it.
func checkout(t *testing.T, script string) string {
	testneed.Programs(t, "git")
	top := tree{
		"config": "[user]\nname = ann\nemail = ann@example.com\n", "shop/s.star": "", "shop/README": "",
		"shop/app/Dockerfile": "", "shop/app/.dockerignore": "*.log",
	}.write(t, t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", filepath.Join(top, "config"))
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	cmd := exec.Command("sh", "-ec", `commit() { git init -q; git add .; git commit -q --allow-empty -m "$1"; }
		unset GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE; commit One; `+script)
	cmd.Dir = filepath.Join(top, "shop")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return cmd.Dir
}

// commits returns the notes and the source of a repository's playbook, with ID for each commit.
func commits(t *testing.T, dir string) string {
	var log strings.Builder
	bundle := &api.Bundle{Root: "s.star", Files: []*api.BundleFile{{Path: "lib/a.star"}, {Path: "s.star"}}}
	s := Commits(t.Context(), &log, filepath.Join(dir, "s.star"), bundle, stackOf(&api.BuildSpec{Context: "app"}))
	return log.String() + regexp.MustCompile(`[0-9a-f]{7}`).ReplaceAllString(spec.SourceText(s), "ID")
}

func TestCommits(t *testing.T) {
	const clean, dirty, moveApp = "ID (One)", "ID-dirty (One)", "mv app ..; ln -s ../app; commit Two; cd ../app; "
	for _, c := range []struct{ name, script, want string }{
		{"no repository", "rm -rf .git", ""},
		{"no commit", "rm -rf .git; git init -q", ""},
		{"edited", "echo x >README", dirty},
		{"staged", "git mv README '# x'", dirty},
		{"untracked and unused", "touch plan.md app/a.log", clean},
		{"untracked in the context", "git config status.showUntrackedFiles no; touch app/é", dirty},
		{"untracked context", "git rm -qr --cached app; git commit -qm One", dirty},
		{"untracked module", "mkdir lib; touch lib/a.star", dirty},
		{"ignored playbook", "echo s.star >.gitignore; git rm -q --cached s.star; commit One", dirty},
		{"subfolder", "rm -rf .git; cd ..; commit One", clean},
		{"worktree", "cd ..; mv shop o; git -C o worktree add -q ../shop", clean},
		{"shallow and detached", `commit Two; cd ..; mv shop o; git clone -q --depth 1 "file://$PWD/o" shop
			git -C shop checkout -q --detach`, "ID (Two)"},
		{"other encoding", `git config i18n.commitEncoding latin1; commit "$(printf 'caf\351\033c')"`, "ID (café c)"},
		{"context in another repository", moveApp + "commit App; touch x", "web: ID-dirty (App); the rest: ID (Two)"},
		{"context in none", moveApp, "web: unknown; the rest: ID (Two)"},
		{"playbook in none", "rm -rf .git; cd app; commit App", "web: ID (App)"},
	} {
		t.Run(c.name, func(t *testing.T) { require.Equal(t, c.want, commits(t, checkout(t, c.script))) })
	}
}

func TestCommitsWritesNothing(t *testing.T) {
	dir := checkout(t, "touch -t 200001010000 README") // `git status` would refresh the index
	all := &api.BuildSpec{Context: ".", Dockerfile: "app/Dockerfile"}
	before := scan(t, dir, all)
	t.Setenv("GIT_DIR", t.TempDir()) // as in another repository's hook
	require.Equal(t, "ID (One)", commits(t, dir))
	require.Equal(t, before, scan(t, dir, all))
}

func TestCommitsWithoutAWorkingGit(t *testing.T) {
	dir := checkout(t, "")
	t.Setenv("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1") // as in git's t/t0033-safe-directory.sh
	require.Regexp(t, `(?s)^Note: the commit of \S+shop is not recorded: git: .*safe.directory.*\n$`, commits(t, dir))
	t.Setenv("PATH", t.TempDir())
	require.Regexp(t, `^Note: .*: git is not installed\n$`, commits(t, dir))
}

func TestHangingGitIsStopped(t *testing.T) {
	dir := checkout(t, "rm .git/index; mkfifo .git/index")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := readTree(ctx, dir, "")
	require.ErrorContains(t, err, "git took more than")
}

func TestCommitsRunsNoProgramOfTheRepository(t *testing.T) {
	const (
		filtered = `echo 'Dockerfile filter=x' >.gitattributes; commit One; `
		stale    = `; find . -name Dockerfile -exec touch -t 200001010000 {} +`
		module   = `git rm -qr --cached app; cd app; ` + filtered + `cd ..; touch .gitmodules; commit One; `
		lfs      = `printf '#!/bin/sh\ncat; echo pointer' >"$BIN/git-lfs"; chmod +x "$BIN/git-lfs"; `
		clean    = `^ID \(One\)$`
	)
	for _, c := range []struct{ name, script, want string }{
		{"clean", filtered + `git config filter.x.clean "$RUN"; git config filter.x.required true`, clean},
		{"included", filtered + `git config -f .git/o filter.x.process "$RUN"; git config include.path o`, clean},
		{"odd name", `git config filter.x=y.clean "$RUN"`, "is not recorded"},
		{"submodule", module + `git -C app config filter.x.clean "$RUN"`, clean},
		{"edited submodule", module + `echo x >app/Dockerfile`, "the rest: ID-dirty"},
		{"partial clone", `git config remote.o.promisor true; git config remote.o.url .
			git config remote.o.uploadpack "$RUN"; rm .git/objects/$(git rev-parse HEAD: | sed 's|..|&/|')`, ""},
		{"LFS", lfs + `git config filter.x.clean 'git-lfs clean -- %f'; echo >app/Dockerfile; ` + filtered + ":",
			clean},
		{"the user's own", lfs + `git config --global filter.x.clean git-lfs; echo >app/Dockerfile; ` + filtered +
			`git config filter.x.clean "$RUN"`, clean},
	} {
		t.Run(c.name, func(t *testing.T) {
			bin := t.TempDir()
			t.Setenv("BIN", bin)
			t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
			t.Setenv("RUN", `touch "$BIN/ran"; false`)
			got := commits(t, checkout(t, c.script+stale))
			require.NoFileExists(t, filepath.Join(bin, "ran"))
			require.Regexp(t, c.want, strings.TrimPrefix(got, "web: ID (One); the rest: "))
		})
	}
}
