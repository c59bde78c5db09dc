package build

import (
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/internal/restic"
)

func recoveryKey() string { return string(restic.KeyFile{Key: restic.NewKey()}.Text()) }

func TestKeysStayOutOfImages(t *testing.T) {
	needDocker(t)
	p := newProject(t, tree{
		"Dockerfile":    "FROM scratch\nLABEL orch.test=" + stackName + "\nCOPY . /\n",
		".dockerignore": "Dockerfile\n.dockerignore\nignored\n!token\n",
		"main":          "1", "lib/a": "1", "ignored": "1", "lib/any-name": recoveryKey(), "token": "invented",
	}, native)
	p.stack = stackOf(here)
	p.stack.Secrets = []*api.SecretSpec{{Name: "token", Source: &api.SecretSource{File: "token"}}}
	run := func() Result {
		results, err := Run(t.Context(), &p.memory, p.stack, Options{Dir: p.dir, Log: p})
		require.NoError(t, err, p.log.String())
		return results[0]
	}
	first := run()
	files := slices.Collect(maps.Keys(p.files[first.Images[0].Id]))
	require.Subset(t, files, []string{"main", "lib/a"})
	require.Subset(t, []string{"main", "lib", "lib/", "lib/a"}, files)
	require.Contains(t, p.log.String(), "Leaving out lib/any-name")

	tree{"token": "rotated", "another": recoveryKey()}.write(t, p.dir)
	require.Empty(t, run().Built, "keys aren't part of the source")
}

func TestNamedContextsLoseTheirKeys(t *testing.T) {
	p := newProject(t, tree{"app/Dockerfile": "", "lib/a": "1", "lib/link": "-> a", "lib/npmrc": "1", "lib/id": "1"})
	b := &api.BuildSpec{
		Context: "app", Contexts: map[string]string{"lib": "lib"}, Ssh: []string{"default", "git=lib/id"},
		Secrets: []*api.BuildSecret{{Id: "npm", File: "lib/npmrc"}},
	}
	in, err := locate(p.dir, b)
	require.NoError(t, err)
	in.secretFiles = SecretFiles(stackOf(b), p.dir)
	_, entries, err := in.view(t.Context(), newScanner(), buildKit)
	require.NoError(t, err)

	out, remove, err := in.withoutKeys(buildKit, entries, io.Discard)
	require.NoError(t, err)
	require.Equal(t, in.context, out.context, "a context without keys isn't copied")
	copied := out.folders[1].path
	names, err := filepath.Glob(filepath.Join(copied, "*"))
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(copied, "a"), filepath.Join(copied, "link")}, names)
	target, err := os.Readlink(names[1])
	require.NoError(t, err)
	require.Equal(t, "a", target)
	remove()
	require.NoDirExists(t, copied)
}
