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
	"orch/engine/rows"
)

// A snapshot consists of eight bytes of magic, a length-delimited SnapshotHeader, length-delimited
// Records, an empty Record, and the CRC-32C of all bytes before it, big-endian.
const (
	snapshotMagic  = "orchsnap"
	snapshotFormat = 1
	maxRecord      = 256 << 20
)

// marshal is deterministic, so that equal states have equal snapshots.
var marshal = protodelim.MarshalOptions{MarshalOptions: proto.MarshalOptions{Deterministic: true}}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// WriteSnapshot writes all rows of the view as a snapshot.
func (v View) WriteSnapshot(to io.Writer) error {
	sum := crc32.New(castagnoli)
	out := bufio.NewWriterSize(io.MultiWriter(to, sum), 64<<10)
	if _, err := out.WriteString(snapshotMagic); err != nil {
		return err
	}
	if _, err := marshal.MarshalTo(out, &api.SnapshotHeader{Format: snapshotFormat, Index: v.index}); err != nil {
		return err
	}
	for _, t := range []*rows.Table{
		clusterTable, nodeTable, stackTable, releaseTable, serviceTable, versionTable, slotTable, taskTable,
		rolloutTable, secretTable, bundleTable, tokenTable, operatorTable, networkTable, settingsTable, issuerTable,
		certTable, ticketTable, webhookTable, auditTable,
	} {
		for row := range v.db.Prefix(t, "") {
			if _, err := marshal.MarshalTo(out, record(row)); err != nil {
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

// Restore replaces all rows by those of a snapshot. After an error the state is unchanged.
func (s *State) Restore(from io.Reader) error {
	in := &snapshotReader{r: bufio.NewReaderSize(from, 64<<10)}
	magic := make([]byte, len(snapshotMagic))
	if _, err := io.ReadFull(in.r, magic); err != nil || string(magic) != snapshotMagic {
		return errors.New("not an orch snapshot")
	}
	header := &api.SnapshotHeader{}
	first, err := in.record(nil)
	if err == nil {
		content, _ := protowire.ConsumeBytes(first)
		err = proto.Unmarshal(content, header)
	}
	if err != nil {
		return fmt.Errorf("cannot read the snapshot's header: %w", err)
	}
	if header.Format != snapshotFormat {
		return fmt.Errorf("the snapshot has format %d; this engine reads %d", header.Format, snapshotFormat)
	}
	in.sum = crc32.Checksum(append(magic, first...), castagnoli)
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

// snapshotReader reads the records of a snapshot.
type snapshotReader struct {
	r     *bufio.Reader
	sum   uint32 // of the chunks so far, and of all before them
	ended bool   // the empty record was read
}

// chunkSize is the size from which a chunk takes no more records, in bytes.
const chunkSize = 128 << 10

// chunk appends whole records to buf, which is empty.
func (s *snapshotReader) chunk(buf []byte) (_ []byte, err error) {
	for !s.ended && len(buf) < chunkSize {
		before := len(buf)
		if buf, err = s.record(buf); err != nil {
			return nil, err
		}
		s.ended = len(buf) == before+1
	}
	s.sum = crc32.Update(s.sum, castagnoli, buf)
	return buf, nil
}

// record appends a message and its length to buf. A corrupt length takes no more memory than there are bytes left to
// read.
func (s *snapshotReader) record(buf []byte) ([]byte, error) {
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
		buf, left = append(buf, part...), left-len(part)
		_, _ = s.r.Discard(len(part)) // they are buffered
	}
	return buf, nil
}

// newDecoder is that of a rows.Source whose chunks are those of a snapshotReader.
func newDecoder() func([]byte, func(*rows.Table, any)) error {
	shared, rec := interner{}, &api.Record{}
	return func(chunk []byte, add func(*rows.Table, any)) error {
		for len(chunk) > 1 { // else the empty record is left
			content, n := protowire.ConsumeBytes(chunk)
			if err := proto.Unmarshal(content, rec); err != nil {
				return err
			}
			if chunk = chunk[n:]; rec.Row == nil {
				return errors.New("a row is of an unknown table")
			}
			table, row := rowOf(rec)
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

func record(row any) *api.Record {
	switch r := row.(type) {
	case *api.Cluster:
		return &api.Record{Row: &api.Record_Cluster{Cluster: r}}
	case *api.Node:
		return &api.Record{Row: &api.Record_Node{Node: r}}
	case *api.Stack:
		return &api.Record{Row: &api.Record_Stack{Stack: r}}
	case *api.Release:
		return &api.Record{Row: &api.Record_Release{Release: r}}
	case *api.Service:
		return &api.Record{Row: &api.Record_Service{Service: r}}
	case *api.Version:
		return &api.Record{Row: &api.Record_Version{Version: r}}
	case *api.Slot:
		return &api.Record{Row: &api.Record_Slot{Slot: r}}
	case *api.Task:
		return &api.Record{Row: &api.Record_Task{Task: r}}
	case *api.Rollout:
		return &api.Record{Row: &api.Record_Rollout{Rollout: r}}
	case *api.SecretValue:
		return &api.Record{Row: &api.Record_Secret{Secret: r}}
	case *api.Bundle:
		return &api.Record{Row: &api.Record_Bundle{Bundle: r}}
	case *api.JoinToken:
		return &api.Record{Row: &api.Record_Token{Token: r}}
	case *api.Operator:
		return &api.Record{Row: &api.Record_Operator{Operator: r}}
	case *api.Network:
		return &api.Record{Row: &api.Record_Network{Network: r}}
	case *api.RouteSettings:
		return &api.Record{Row: &api.Record_RouteSettings{RouteSettings: r}}
	case *api.Issuer:
		return &api.Record{Row: &api.Record_Issuer{Issuer: r}}
	case *api.Certificate:
		return &api.Record{Row: &api.Record_Certificate{Certificate: r}}
	case *api.AuditEntry:
		return &api.Record{Row: &api.Record_Audit{Audit: r}}
	case *api.Webhook:
		return &api.Record{Row: &api.Record_Webhook{Webhook: r}}
	case *api.TicketKeys:
		return &api.Record{Row: &api.Record_TicketKeys{TicketKeys: r}}
	}
	panic(fmt.Sprintf("no record for %T", row))
}

func rowOf(rec *api.Record) (*rows.Table, any) {
	switch r := rec.Row.(type) {
	case *api.Record_Cluster:
		return clusterTable, r.Cluster
	case *api.Record_Node:
		return nodeTable, r.Node
	case *api.Record_Stack:
		return stackTable, r.Stack
	case *api.Record_Release:
		return releaseTable, r.Release
	case *api.Record_Service:
		return serviceTable, r.Service
	case *api.Record_Version:
		return versionTable, r.Version
	case *api.Record_Slot:
		return slotTable, r.Slot
	case *api.Record_Task:
		return taskTable, r.Task
	case *api.Record_Rollout:
		return rolloutTable, r.Rollout
	case *api.Record_Secret:
		return secretTable, r.Secret
	case *api.Record_Bundle:
		return bundleTable, r.Bundle
	case *api.Record_Token:
		return tokenTable, r.Token
	case *api.Record_Operator:
		return operatorTable, r.Operator
	case *api.Record_Network:
		return networkTable, r.Network
	case *api.Record_RouteSettings:
		return settingsTable, r.RouteSettings
	case *api.Record_Issuer:
		return issuerTable, r.Issuer
	case *api.Record_Certificate:
		return certTable, r.Certificate
	case *api.Record_Audit:
		return auditTable, r.Audit
	case *api.Record_Webhook:
		return webhookTable, r.Webhook
	case *api.Record_TicketKeys:
		return ticketTable, r.TicketKeys
	}
	panic(fmt.Sprintf("no table for %T", rec.Row))
}
