package compat

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"

	"orch/cmd/internal/keyfiles"
	"orch/engine/api"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/engine/store/backup"
	"orch/internal/restic"
)

// folders are the data folders of a fixture: one with its whole log, and a later one with a snapshot and the log after
// it. FOLDER.backup has the same state.
var folders = []string{"log", latest}

const latest = "snapshot"

// fixture is a copy of the files that write-fixtures.sh had a release write.
type fixture struct {
	dir     string
	written time.Time
	key     seal.Key
	state   *state.State // of the latest backup
}

// eachRelease runs a test with the fixture of each release.
func eachRelease(t *testing.T, test func(*testing.T, *fixture)) {
	t.Parallel()
	archives, err := filepath.Glob("testdata/releases/*.tar.gz")
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(archives), 2, "fixtures are never removed")
	for _, archive := range archives {
		t.Run(strings.TrimSuffix(filepath.Base(archive), ".tar.gz"), func(t *testing.T) {
			t.Parallel()
			f := &fixture{dir: t.TempDir()}
			unpack(t, archive, f.dir)
			header, s, err := backup.Read(bytes.NewReader(readBackup(t, f.path(latest+".backup"))))
			require.NoError(t, err)
			f.written, f.state = header.CreatedAt, s
			f.key, err = seal.KeyOf(header.DataKey)
			require.NoError(t, err)
			test(t, f)
		})
	}
}

func unpack(t *testing.T, archive, dir string) {
	packed, err := os.ReadFile(archive)
	require.NoError(t, err)
	plain, err := gzip.NewReader(bytes.NewReader(packed))
	require.NoError(t, err)
	untar(t, plain, dir)
}

func untar(t *testing.T, plain io.Reader, dir string) {
	for files := tar.NewReader(plain); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		require.NoError(t, err)
		if h.Typeflag == tar.TypeDir {
			require.NoError(t, os.MkdirAll(filepath.Join(dir, h.Name), 0o700))
			continue
		}
		content, err := io.ReadAll(files)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, h.Name), content, 0o600))
		require.NoError(t, os.Chmod(filepath.Join(dir, h.Name), h.FileInfo().Mode())) // Compose projects depend on it
	}
}

func (f *fixture) path(name string) string { return filepath.Join(f.dir, name) }

func (f *fixture) read(t *testing.T, name string) []byte {
	content, err := os.ReadFile(f.path(name))
	require.NoError(t, err)
	return content
}

// readBackup returns a backup as an engine reads it. If its release has encrypted it, the key is in PATH.key.
func readBackup(t *testing.T, path string) []byte {
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	key, _ := restic.ReadKeyFile(path + ".key") // decrypting fails if it is needed and missing
	content, err = keyfiles.DecryptBackup(content, key.Key)
	require.NoError(t, err)
	return content
}

// then runs a test with the clock at the time when the fixture was written, before its certificates and deadlines end.
func (f *fixture) then(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(f.written))
		test(t)
	})
}

// Propose makes a fixture a store of its state, as do the methods below.
func (f *fixture) Propose(_ context.Context, c *api.Command) (state.Result, error) {
	c.Version = f.View().Cluster().Version
	r := f.state.Apply(f.View().Index()+1, c)
	return r, r.Err
}

func (f *fixture) View() state.View             { return f.state.View() }
func (f *fixture) Leader() (id, address string) { return f.View().Nodes()[0].Id, "" }

// storedRows returns the rows in a folder's backup. It doesn't use the code under test, so it can't lose the same ones.
func (f *fixture) storedRows(t *testing.T, folder string) []*api.Record {
	_, snapshot, _ := bytes.Cut(readBackup(t, f.path(folder+".backup")), []byte("\n"))
	_, rows := parseSnapshot(t, snapshot)
	return rows
}

func rowsOf(t *testing.T, v state.View) []*api.Record {
	var snapshot bytes.Buffer
	require.NoError(t, v.WriteRaftSnapshot(&snapshot))
	_, rows := parseSnapshot(t, snapshot.Bytes())
	return rows
}

func parseSnapshot(t *testing.T, snapshot []byte) (header *api.SnapshotHeader, rows []*api.Record) {
	header = &api.SnapshotHeader{}
	in := bufio.NewReader(bytes.NewReader(bytes.TrimPrefix(snapshot, []byte("orchsnap"))))
	require.NoError(t, protodelim.UnmarshalFrom(in, header))
	for {
		r := &api.Record{}
		require.NoError(t, protodelim.UnmarshalFrom(in, r))
		if r.Row == nil {
			require.Empty(t, r.ProtoReflect().GetUnknown(), "a row of an unknown table")
			return header, rows
		}
		rows = append(rows, r)
	}
}
