package compat

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/engine/store/backup"
)

// A stack that a release has deployed from a Compose file keeps its volumes and the values of its secrets, also when
// the first of its services is deleted. write-compose-fixture.sh writes the backups.
func TestComposeStackKeepsItsData(t *testing.T) {
	t.Parallel()
	backups, err := filepath.Glob("testdata/compose/*.backup")
	require.NoError(t, err)
	require.NotEmpty(t, backups)
	both, err := os.ReadFile("testdata/compose/compose.yml")
	require.NoError(t, err)
	one := regexp.MustCompile(`(?s)  blog:.*  shop:`).ReplaceAll(both, []byte("  shop:"))
	for _, file := range backups {
		for name, steps := range map[string][][]byte{"later": {both, both, one, one}, "at once": {one, one}} {
			t.Run(filepath.Base(file)+", deleted "+name, func(t *testing.T) {
				f := fixtureOfBackup(t, file)
				f.then(t, func(t *testing.T) {
					f.serve(t)
					f.deploysAlike(t, steps)
				})
			})
		}
	}
}

// deploysAlike runs Compose files in turn, and checks that the tasks of their services get what they got at first.
func (f *fixture) deploysAlike(t *testing.T, files [][]byte) {
	want := f.dataOf(t, "site")
	require.Equal(t, "password-of-shop", want["shop"]["DB_PASSWORD"])
	require.NoError(t, os.WriteFile(f.path("playbooks/.env"), []byte("API_TOKEN=the-token\n"), 0o600))
	for _, text := range files {
		require.NoError(t, os.WriteFile(f.path("playbooks/compose.yml"), text, 0o600))
		out, _ := f.orch(t, "none", "run", "-d", "compose.yml", "--timeout", "1ms") // nothing runs tasks here
		require.Contains(t, out, "Stack site")
		if !bytes.Contains(text, []byte("  blog:")) {
			delete(want, "blog")
		}
		require.Equal(t, want, f.dataOf(t, "site"))
	}
}

func fixtureOfBackup(t *testing.T, file string) *fixture {
	header, s, err := backup.Read(bytes.NewReader(readBackup(t, file)))
	require.NoError(t, err)
	f := &fixture{dir: t.TempDir(), written: header.CreatedAt, state: s}
	f.key, err = seal.KeyOf(header.DataKey)
	require.NoError(t, err)
	require.NoError(t, os.Mkdir(f.path("playbooks"), 0o700))
	_, err = f.Propose(t.Context(), // as the leader does once all engines are upgraded
		&api.Command{Kind: &api.Command_SetCluster{SetCluster: &api.SetCluster{Version: state.CommandSet}}})
	require.NoError(t, err)
	return f
}

// dataOf returns the mounts and the environment of each service in a stack's newest release, with secrets filled in.
func (f *fixture) dataOf(t *testing.T, stack string) map[string]map[string]string {
	all, releases := map[string]map[string]string{}, f.View().Releases(stack)
	for _, s := range releases[len(releases)-1].Spec.Services {
		data, values := map[string]string{}, map[string]string{}
		for _, ref := range s.Task.Secrets {
			for _, owner := range []string{"", stack} {
				for _, stored := range f.View().SecretValues(owner, ref.Name) {
					if stored.Digest == ref.Digest {
						value, err := f.key.Open(state.SecretID(owner, ref.Name), stored.Sealed)
						require.NoError(t, err)
						values[ref.Name] = string(value)
					}
				}
			}
		}
		for name, value := range s.Task.Env {
			data[name] = api.FillSecrets(value, values)
		}
		for _, m := range s.Task.Mounts {
			data[m.Target] = m.Type + " " + m.Source
		}
		all[s.Name] = data
	}
	return all
}
