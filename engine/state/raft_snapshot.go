package state

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state/rows"
)

// A Raft snapshot consists of eight bytes of magic, a length-delimited SnapshotHeader, length-delimited
// Records, an empty Record, and the CRC-32C of all bytes before it, big-endian.
const (
	snapshotMagic = "orchsnap"
	maxRecord     = 256 << 20 // not a user's limit: a longer record is corrupt
)

// marshal is deterministic, so that equal states have equal snapshots.
var marshal = protodelim.MarshalOptions{MarshalOptions: proto.MarshalOptions{Deterministic: true}}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// WriteRaftSnapshot writes all rows of the view as a snapshot.
func (v View) WriteRaftSnapshot(to io.Writer) error {
	sum := crc32.New(castagnoli)
	out := bufio.NewWriterSize(io.MultiWriter(to, sum), 64<<10)
	if _, err := out.WriteString(snapshotMagic); err != nil {
		return err
	}
	if _, err := marshal.MarshalTo(out, &api.SnapshotHeader{Format: uint32(v.Format()), Index: v.index}); err != nil {
		return err
	}
	var records recordWriter
	for _, t := range storedTables() {
		for row := range v.db.Prefix(t.Table, "") {
			if err := records.write(out, t.field, row.(proto.Message)); err != nil {
				return err
			}
		}
	}
	if _, err := marshal.MarshalTo(out, &api.Record{}); err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return err
	}
	_, err := to.Write(sum.Sum(nil))
	return err
}

// Restore replaces all rows with a snapshot's rows. After an error the state is unchanged.
func (s *State) Restore(from io.Reader) error {
	in := &raftSnapshotReader{r: bufio.NewReaderSize(from, 64<<10)}
	header, err := in.header()
	if err != nil {
		return err
	}
	db, err := schema.Load(rows.Source{Next: in.chunk, NewDecoder: newDecoder})
	if err != nil {
		return fmt.Errorf("the snapshot is corrupt: %w", err)
	}
	got := make([]byte, 4)
	if _, err := io.ReadFull(in.r, got); err != nil || binary.BigEndian.Uint32(got) != in.sum {
		return errors.New("the snapshot is corrupt: its checksum doesn't match")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.db, s.index = db, header.Index
	return nil
}

// raftSnapshotReader reads the records of a snapshot.
type raftSnapshotReader struct {
	r     *bufio.Reader
	sum   uint32 // the checksum of the header and of the chunks so far
	ended bool   // the empty record was read
}

// header reads the start of a snapshot, and checks that this binary can read the rest.
func (s *raftSnapshotReader) header() (*api.SnapshotHeader, error) {
	magic := make([]byte, len(snapshotMagic))
	if _, err := io.ReadFull(s.r, magic); err != nil || string(magic) != snapshotMagic {
		return nil, errors.New("not an orch snapshot")
	}
	record, err := s.record(nil)
	if err != nil {
		return nil, fmt.Errorf("cannot read the snapshot's header: %w", err)
	}
	content, _ := protowire.ConsumeBytes(record)
	header := &api.SnapshotHeader{}
	if err := proto.Unmarshal(content, header); err != nil {
		return nil, fmt.Errorf("cannot read the snapshot's header: %w", err)
	}
	if err := Format(header.Format).Check(); err != nil {
		return nil, fmt.Errorf("the snapshot has format %d: %w", header.Format, err)
	}
	s.sum = crc32.Checksum(append(magic, record...), castagnoli)
	return header, nil
}

// emptyRecordSize is the size of the record that ends a snapshot, which only consists of its length.
const emptyRecordSize = 1

// chunkSize is the size from which a chunk takes no more records, in bytes.
const chunkSize = 128 << 10

// chunk appends whole records to buf, which is empty.
func (s *raftSnapshotReader) chunk(buf []byte) (_ []byte, err error) {
	for !s.ended && len(buf) < chunkSize {
		before := len(buf)
		if buf, err = s.record(buf); err != nil {
			return nil, err
		}
		s.ended = len(buf) == before+emptyRecordSize
	}
	s.sum = crc32.Update(s.sum, castagnoli, buf)
	return buf, nil
}

// record appends a message and its length to buf. A corrupt length takes no more memory than there are bytes left to
// read.
func (s *raftSnapshotReader) record(buf []byte) ([]byte, error) {
	size, err := binary.ReadUvarint(s.r)
	if err != nil {
		return nil, noEOF(err)
	}
	if size > maxRecord {
		return nil, fmt.Errorf("a record of %d bytes", size)
	}
	buf = binary.AppendUvarint(buf, size)
	for left := int(size); left > 0; {
		part, err := s.r.Peek(min(left, s.r.Size()))
		if err != nil {
			return nil, noEOF(err)
		}
		buf = append(buf, part...)
		left -= len(part)
		_, _ = s.r.Discard(len(part)) // they are buffered
	}
	return buf, nil
}

// newDecoder implements rows.Source.NewDecoder for the chunks of a raftSnapshotReader.
func newDecoder() func([]byte, func(*rows.Table, any)) error {
	shared := interner{}
	return func(chunk []byte, add func(*rows.Table, any)) error {
		for len(chunk) > emptyRecordSize {
			content, n := protowire.ConsumeBytes(chunk) // it can't fail: a chunk only has whole records
			table, row, err := readRecord(content)
			if err != nil {
				return err
			}
			chunk = chunk[n:]
			if table.ID(row) == "" {
				return errors.New("a row has no id")
			}
			shared.row(row)
			add(table, row)
		}
		return nil
	}
}

func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
