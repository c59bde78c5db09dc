package store

import (
	"encoding/json"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	"golang.org/x/crypto/chacha20poly1305"
)

// EditLog changes the content of the entries of a closed log. The first entry is all[0].
func EditLog(t testing.TB, dir string, edit func(all [][]byte)) {
	t.Helper()
	bolt, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer bolt.Close()
	last, err := bolt.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	entries := make([]*raft.Log, last)
	all := make([][]byte, last)
	for i := range entries {
		entries[i] = &raft.Log{}
		if err := bolt.GetLog(uint64(i+1), entries[i]); err != nil {
			t.Fatal(err)
		}
		all[i] = entries[i].Data
	}
	edit(all)
	for i, l := range entries {
		l.Data = all[i]
	}
	if err := bolt.StoreLogs(entries); err != nil {
		t.Fatal(err)
	}
}

// MendSum updates raft's checksums of snapshots to match the files.
func MendSum(t testing.TB, dir string) {
	t.Helper()
	metas, err := filepath.Glob(filepath.Join(dir, "snapshots", "*", "meta.json"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range metas {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		meta := map[string]any{}
		if err := json.Unmarshal(text, &meta); err != nil {
			t.Fatal(err)
		}
		content, err := os.ReadFile(filepath.Join(filepath.Dir(path), "state.bin"))
		if err != nil {
			t.Fatal(err)
		}
		h := crc64.New(crc64.MakeTable(crc64.ECMA))
		h.Write(content)
		meta["CRC"] = h.Sum(nil)
		if text, err = json.Marshal(meta); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// SealedSnapshots returns a directory's encrypted snapshots, with some key.
func SealedSnapshots(t testing.TB, dir string) raft.SnapshotStore {
	t.Helper()
	snaps, err := raft.NewFileSnapshotStore(dir, 2, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	aead, err := chacha20poly1305.NewX(make([]byte, 32))
	if err != nil {
		t.Fatal(err)
	}
	return &sealedSnapshots{snaps, aead, filepath.Join(dir, "snapshots")}
}

// The name of the file that is synced in parts is a detail of raft's.
func TestSinkKnowsItsFile(t *testing.T) {
	_, trans := raft.NewInmemTransport("")
	sink, err := SealedSnapshots(t, t.TempDir()).Create(1, 1, 1, raft.Configuration{}, 1, trans)
	if err != nil {
		t.Fatal(err)
	}
	defer sink.Cancel()
	if _, err := os.Stat(sink.(*sealedSink).file); err != nil {
		t.Error(err)
	}
}

// CheckPages checks the structure of a log's file.
var CheckPages = checkPages

// Entries checks a closed store without changing it, and returns its entries without their times.
func Entries(c Config) (all []*raft.Log, err error) {
	var f files
	if f.snaps, err = raft.NewFileSnapshotStore(c.Dir, 2, io.Discard); err != nil {
		return nil, err
	}
	if f.aead, err = chacha20poly1305.NewX(c.Key); err != nil {
		return nil, err
	}
	found, err := f.check(c)
	if err != nil {
		return nil, err
	}
	bolt, err := raftboltdb.New(raftboltdb.Options{
		Path: filepath.Join(c.Dir, logFile), BoltOptions: &bbolt.Options{ReadOnly: true},
	})
	if err != nil {
		return nil, err
	}
	defer bolt.Close()
	for i := found.entries.first; i <= found.entries.last; i++ {
		l := &raft.Log{}
		if err := f.decrypted(bolt, c.Dir).GetLog(i, l); err != nil {
			return nil, err
		}
		l.AppendedAt = time.Time{}
		all = append(all, l)
	}
	return all, nil
}

// Append adds entries to a closed log.
func Append(c Config, entries []*raft.Log) error {
	return offline(c, func(f files) error {
		return f.logs.StoreLogs(entries)
	})
}

// ElectionTimeout returns how long s waits for a leader before it stands for election.
func (s *Store) ElectionTimeout() time.Duration { return s.raft.ReloadableConfig().HeartbeatTimeout }

// Canvass sends s each request of an election, and returns the errors of its responses.
func (s *Store) Canvass() (all []error) {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(s.id), Addr: []byte(s.trans.address)}
	for _, request := range []any{
		&raft.RequestPreVoteRequest{RPCHeader: header, Term: 9, LastLogIndex: 9, LastLogTerm: 9},
		&raft.RequestVoteRequest{RPCHeader: header, Term: 9, LastLogIndex: 9, LastLogTerm: 9},
		&raft.TimeoutNowRequest{RPCHeader: header},
	} {
		response := make(chan raft.RPCResponse, 1)
		s.trans.deliver(raft.RPC{Command: request, RespChan: response})
		all = append(all, (<-response).Error)
	}
	return all
}

// Receive sends s the entries that follow previous, as a leader does, and reports whether s has accepted them.
func (s *Store) Receive(t testing.TB, previous *raft.Log, entries []*raft.Log) bool {
	t.Helper()
	response := make(chan raft.RPCResponse, 1)
	s.trans.deliver(raft.RPC{RespChan: response, Command: &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("b"), Addr: []byte("b")},
		Term:      99, PrevLogEntry: previous.Index, PrevLogTerm: previous.Term, Entries: entries,
	}})
	r := <-response
	if r.Error != nil {
		t.Fatal(r.Error)
	}
	return r.Response.(*raft.AppendEntriesResponse).Success
}
