package compat

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/testing/protocmp"

	"orch/engine/api"
	"orch/engine/backup/cluster/restore"
	"orch/engine/membership/datadir"
	"orch/engine/monitor/webhook"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/store"
	"orch/engine/store/backup"
	"orch/engine/volume"
)

func tableOf(r *api.Record) protoreflect.FieldDescriptor {
	m := r.ProtoReflect()
	return m.WhichOneof(m.Descriptor().Oneofs().Get(0))
}

// requireSameRows ignores the order of the tables.
func requireSameRows(t *testing.T, want, got []*api.Record) {
	t.Helper()
	for _, rows := range [][]*api.Record{want, got} {
		slices.SortStableFunc(rows, func(a, b *api.Record) int { return tableOf(a).Index() - tableOf(b).Index() })
	}
	if !slices.EqualFunc(want, got, func(a, b *api.Record) bool { return proto.Equal(a, b) }) {
		t.Fatalf("the rows differ (-stored +opened):\n%s", cmp.Diff(want, got, protocmp.Transform()))
	}
}

// A fixture has rows in every table of its release, so that the other tests cover them.
func TestTablesAreFilled(t *testing.T) {
	eachRelease(t, func(t *testing.T, f *fixture) {
		rows := f.storedRows(t, latest)
		tables := (&api.Record{}).ProtoReflect().Descriptor().Fields()
		for i := range tables.Len() {
			table := tables.Get(i)
			if proto.GetExtension(table.Options(), api.E_Since).(uint32) > f.View().Cluster().Version {
				continue
			}
			if table.Name() == "ci_token" { // only a CI system can fill it, and its rows last for minutes
				continue
			}
			if table.Name() == "tag" { // it takes Docker and a registry, and the checks fill it again if it is lost
				continue
			}
			if !slices.ContainsFunc(rows, func(r *api.Record) bool { return tableOf(r) == table }) {
				t.Errorf("the table %s is empty: fill it in write-fixtures.sh", table.Name())
			}
		}
	})
}

func TestEveryFieldIsKnown(t *testing.T) {
	eachRelease(t, func(t *testing.T, f *fixture) {
		for _, row := range slices.Concat(f.storedRows(t, "log"), f.storedRows(t, latest)) {
			require.NoError(t, protorange.Range(row.ProtoReflect(), func(at protopath.Values) error {
				if at.Index(-1).Step.Kind() == protopath.UnknownAccessStep {
					t.Errorf("a stored field is unknown: %s", at.Path)
				}
				return nil
			}))
		}
	})
}

// replay opens the log in a data folder, and returns the state after its last entry. The folder's engine is its only
// voter, so it dials nobody.
func replay(t *testing.T, dir string) state.View {
	folder, err := datadir.Open(dir)
	require.NoError(t, err)
	defer folder.Close()
	keys, err := folder.Keys()
	require.NoError(t, err)
	settings, err := folder.Settings()
	require.NoError(t, err)
	layer := store.NewLayer(&net.TCPAddr{}, &tls.Config{})
	defer layer.Close()
	s, err := store.Open(store.Config{
		Dir: dir, NodeID: folder.ID, Address: settings.Advertise, Layer: layer, Key: keys.Disk,
	})
	require.NoError(t, err)
	defer s.Close()
	for leads := false; !leads; {
		leads = <-s.Leading()
	}
	require.NoError(t, s.Barrier(t.Context()))
	return s.View()
}

// This binary gets the same rows from a log as the release did, so engines of both versions agree.
func TestFoldersOpenWhole(t *testing.T) {
	eachRelease(t, func(t *testing.T, f *fixture) {
		snapshots, err := os.ReadDir(f.path(latest + "/snapshots"))
		require.NoError(t, err)
		require.NotEmpty(t, snapshots)
		for _, folder := range folders {
			header, restored, err := backup.Read(bytes.NewReader(readBackup(t, f.path(folder+".backup"))))
			require.NoError(t, err)
			requireSameRows(t, f.storedRows(t, folder), rowsOf(t, restored.View()))
			replayed := replay(t, f.path(folder))
			require.Equal(t, header.Index, replayed.Index())
			requireSameRows(t, f.storedRows(t, folder), rowsOf(t, replayed))
		}
	})
}

// Until a cluster's last engine is upgraded, the release can read the snapshots and backups of this binary: they have
// the same formats.
func TestReleaseCanReadWhatIsWrittenBack(t *testing.T) {
	eachRelease(t, func(t *testing.T, f *fixture) {
		var written bytes.Buffer
		require.NoError(t, backup.Write(&written, f.View(), f.key, "new"))
		header, snapshot, _ := bytes.Cut(written.Bytes(), []byte("\n"))
		storedHeader, stored, _ := bytes.Cut(readBackup(t, f.path(latest+".backup")), []byte("\n"))
		format := func(header []byte) string { return string(header[:bytes.IndexByte(header, ',')]) }
		require.Equal(t, format(storedHeader), format(header))
		want, _ := parseSnapshot(t, stored)
		got, _ := parseSnapshot(t, snapshot)
		require.Equal(t, want.Format, got.Format)
	})
}

// A restore replaces the engine's node and keeps all else. The new node's certificate shows that the CA's key decrypts.
func TestBackupIsRestored(t *testing.T) {
	eachRelease(t, func(t *testing.T, f *fixture) {
		f.then(t, func(t *testing.T) {
			folder, err := datadir.Open(f.path("restored"))
			require.NoError(t, err)
			defer folder.Close()
			file := bytes.NewReader(readBackup(t, f.path(latest+".backup")))
			require.NoError(t, restore.FromFile(folder, file, restore.Host{Node: "n1", Address: "127.0.0.1:1"}))
			root := f.View().Cluster().Trust.Current.Certificate
			require.NotEmpty(t, ca.Issuer(folder.Credentials().Certificate, [][]byte{root}))
		})
		v := replay(t, f.path("restored"))
		ofNodes := func(r *api.Record) bool {
			return r.GetCluster() != nil || r.GetNode() != nil || r.GetSlot() != nil || r.GetTask() != nil ||
				r.GetVolume() != nil || r.GetBackupRun().GetKind() == api.RunRestore // the mark of the restore
		}
		kept := slices.DeleteFunc(f.storedRows(t, latest), ofNodes)
		opened := slices.DeleteFunc(rowsOf(t, v), ofNodes)
		for _, r := range opened {
			if version := r.GetVersion(); version != nil && f.View().Cluster().Version < 13 { // 13 adds the field
				version.Release = 0
			}
		}
		requireSameRows(t, kept, opened)
		for _, svc := range v.Services() {
			require.NotNil(t, v.ReleaseOf(svc, svc.Version), svc.Id)
		}

		// No task starts before this host has reported the data.
		require.True(t, v.Cluster().VolumesRecorded)
		row := v.CopyOn("db/data", f.View().Nodes()[0].Id)
		require.Equal(t, api.VolumeStranded, volume.Diagnose(v, row).Condition)
		require.True(t, row.Exists)
		report := &api.VolumeReport{Index: v.Index(), Runtimes: []string{api.RuntimeProcess}}
		first := volume.Observe(v, v.Nodes()[0].Id, report, f.written)
		require.Empty(t, slices.Concat(first.GetPut(), first.GetDelete()))
		report.Held = []*api.HostVolume{{Id: row.Id, Runtime: api.RuntimeProcess}}
		require.Equal(t, v.Nodes()[0].Id, volume.Observe(v, v.Nodes()[0].Id, report, f.written).Put[0].NodeId)
	})
}

// recorder is an http.RoundTripper that sends nothing.
type recorder struct{ urls []string }

func (r *recorder) RoundTrip(request *http.Request) (*http.Response, error) {
	r.urls = append(r.urls, request.URL.String())
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(&bytes.Buffer{}), Request: request}, nil
}

func TestSecretsDecrypt(t *testing.T) {
	eachRelease(t, func(t *testing.T, f *fixture) {
		v := f.View()
		open := func(name string, sealed []byte) []byte {
			value, err := f.key.Open(name, sealed)
			require.NoError(t, err, name)
			return value
		}
		require.Equal(t, "the token", string(open(state.SecretID("", "token"), v.CurrentSecret("", "token").Sealed)))
		for _, s := range v.Secrets() {
			id := state.SecretID(s.Stack, s.Name)
			require.Equal(t, s.Digest, f.key.Digest(id, open(id, s.Sealed)))
		}
		for _, c := range v.Certificates() {
			open(state.CertificateKey(c.Name), c.Key)
		}
		for _, i := range v.Issuers() {
			open(state.IssuerKey(i.Id), i.Key)
		}
		for _, key := range v.TicketKeys().GetKeys() {
			open(state.TicketKey, key)
		}
		for _, hook := range v.Webhooks() {
			sent := &recorder{}
			notifier := &webhook.Loop{Store: f, Key: f.key, Client: &http.Client{Transport: sent}}
			require.NoError(t, notifier.Send(t.Context(), hook, &api.Event{}))
			require.Equal(t, []string{"http://127.0.0.1:9/hook-token"}, sent.urls)
		}
	})
}
