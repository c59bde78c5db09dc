package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/internal/testneed"
)

func smallRelease(t *testing.T) release {
	t.Chdir("../..")
	return release{os: "linux", arch: "arm64", time: time.Unix(1e9, 0).UTC(), files: files{
		"bin/orch": []byte("a"), "lib/orch/orch-linux-amd64": []byte("b"), "share/man/man1/orch.1": []byte("c"),
		"share/zsh/site-functions/_orch": []byte("d"), "share/doc/orch/LICENSE": []byte("e"),
	}}
}

func TestOutputsAreReproducible(t *testing.T) {
	outputs := smallRelease(t).outputs()
	require.Len(t, outputs, 3)
	defer syscall.Umask(syscall.Umask(0))
	for name, write := range outputs {
		var first, second bytes.Buffer
		syscall.Umask(0)
		require.NoError(t, write(&first))
		syscall.Umask(0o077)
		require.NoError(t, write(&second))
		require.True(t, bytes.Equal(first.Bytes(), second.Bytes()), name)
	}
}

func TestToolsReadTheOutputs(t *testing.T) {
	const program, page = `-rwxr-xr-x .* 2001.*/lib/orch/orch-linux-amd64`, `-rw-r--r-- .* 2001.*/man1/orch\.1`
	const unit = `/usr/lib/systemd/system/orch\.service`
	tools := map[string]struct{ command, want []string }{
		".gz":  {[]string{"tar", "-tvzf"}, []string{program, page + "\n", "_linux_arm64/bin/orch\n"}},
		".deb": {[]string{"dpkg-deb", "-c"}, []string{program, page + ".gz", unit, "vendor-completions/_orch"}},
		".rpm": {[]string{"rpm", "-qilvp"}, []string{program, page + ".gz", unit, "aarch64", "Host *: localhost"}},
	}
	for name, write := range smallRelease(t).outputs() {
		tool := tools[filepath.Ext(name)]
		t.Run(tool.command[0], func(t *testing.T) {
			testneed.Programs(t, tool.command[0])
			var b bytes.Buffer
			require.NoError(t, write(&b))
			path := filepath.Join(t.TempDir(), name)
			require.NoError(t, os.WriteFile(path, b.Bytes(), 0o644))
			out, err := exec.Command(tool.command[0], tool.command[1], path).CombinedOutput()
			require.NoError(t, err, "%s", out)
			for _, want := range tool.want {
				require.Regexp(t, want, string(out))
			}
		})
	}
}

func TestPackagesRecommendRestic(t *testing.T) {
	queries := map[string][]string{".deb": {"dpkg-deb", "-I"}, ".rpm": {"rpm", "-qp", "--recommends"}}
	for name, write := range smallRelease(t).outputs() {
		query := queries[filepath.Ext(name)]
		if query == nil {
			continue
		}
		t.Run(query[0], func(t *testing.T) {
			testneed.Programs(t, query[0])
			var b bytes.Buffer
			require.NoError(t, write(&b))
			path := filepath.Join(t.TempDir(), name)
			require.NoError(t, os.WriteFile(path, b.Bytes(), 0o644))
			out, err := exec.Command(query[0], append(query[1:], path)...).CombinedOutput()
			require.NoError(t, err, "%s", out)
			require.Regexp(t, `(?m)^( Recommends: )?restic$`, string(out))
		})
	}
}
