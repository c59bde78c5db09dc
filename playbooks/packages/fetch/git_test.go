package fetch

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"orch/internal/testneed"
)

// gitHome gives the test its own git configuration and a repository with the tag v1.0.0.
func gitHome(t *testing.T) (home, repo string) {
	t.Helper()
	testneed.Programs(t, "git")
	home = t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("GIT_CONFIG_GLOBAL", filepath.Join(home, "gitconfig"))
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	for _, name := range []string{"GIT_SSH_COMMAND", "GIT_SSH", "GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"} {
		t.Setenv(name, "")
		os.Unsetenv(name)
	}
	t.Chdir(home)
	shell(t, `mkdir templates bin base; cd base; git init -q; echo 'x = 1' > lib.star; git add .
		git -c user.name=a -c user.email=a@example.com commit -qm a; git tag v1.0.0`)
	return home, filepath.Join(home, "base")
}

func shell(t *testing.T, script string) {
	t.Helper()
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// localSSH records its arguments and runs the remote command on this machine.
const localSSH = "#!/bin/sh\necho \"$0 $*\" >> \"$HOME/calls\"\nshift $(($# - 1))\nexec sh -c \"$1\"\n"

func TestGitSettings(t *testing.T) {
	for _, c := range []struct{ name, setting, prefix, wantSSH string }{
		{"template", `init.templateDir "$HOME/templates"`, "file://", ""},
		{"bare repositories", "safe.bareRepository explicit", "file://", ""},
		{"own ssh", `core.sshCommand "$HOME/bin/mine"`, "ssh://127.0.0.1", "/bin/mine "},
		{"default ssh", "user.name a", "ssh://127.0.0.1", "/bin/ssh -o BatchMode=yes"},
	} {
		t.Run(c.name, func(t *testing.T) {
			home, repo := gitHome(t)
			for _, name := range []string{"bin/ssh", "bin/mine"} {
				if err := os.WriteFile(name, []byte(localSSH), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			t.Setenv("PATH", home+"/bin:"+os.Getenv("PATH"))
			shell(t, "git config --global "+c.setting)
			versions, err := gitVersions(t.Context(), c.prefix+repo)
			if err != nil || !slices.Equal(versions, []string{"1.0.0"}) {
				t.Errorf("versions: %q, %v", versions, err)
			}
			files, err := gitContent(t.Context(), c.prefix+repo, "1.0.0")
			if err != nil || string(files["lib.star"]) != "x = 1\n" {
				t.Errorf("content: %q, %v", files, err)
			}
			calls, _ := os.ReadFile("calls")
			want := max(1, strings.Count(string(calls), "\n"))
			if c.wantSSH != "" && strings.Count(string(calls), c.wantSSH) != want {
				t.Errorf("want only calls of %q, got:\n%s", c.wantSSH, calls)
			}
		})
	}
}

func TestGitStalls(t *testing.T) {
	home, repo := gitHome(t)
	shell(t, "git init -q --bare bare")
	_, err := git(t.Context(), home+"/bare", "fetch", "--quiet", "--depth=1", "file://"+repo, "refs/tags/v1.0.0")
	if err != nil {
		t.Fatal(err)
	}
	shell(t, "test -s bare/received")
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			defer cancel()
			for size := range int64(3) {
				time.Sleep(gitStallTimeout - time.Minute)
				os.Truncate("bare/received", 1<<20+size)
			}
		}()
		if awaitStall(ctx, "bare/received") || !awaitStall(t.Context(), "bare/received") {
			t.Error("a fetch must stall if and only if it receives nothing")
		}
	})
}
