package store

import (
	"bufio"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"golang.org/x/crypto/chacha20poly1305"
)

// A sealed snapshot is
//
//	8 bytes  "orchseal"
//	19 bytes a random prefix of the nonces
//	         chunks of 64 KiB of plain text, the last one shorter or empty,
//	         each XChaCha20-Poly1305 with its tag, 16 bytes
//
// The nonce of a chunk is the prefix, its number (4 bytes, big-endian), and a byte that is 1 for the last
// chunk and 0 for others, so that chunks can't be dropped, swapped or truncated. The snapshot's index and
// term (8 bytes each, big-endian) are associated data. Only an empty text has an empty chunk, so that the
// size of the plain text follows from the sealed size.
//
// This is the STREAM construction of Hoang, Reyhanitabar, Rogaway and Vizár,
// "Online Authenticated-Encryption and its Nonce-Reuse Misuse-Resistance"
// (2015).
const (
	sealMagic  = "orchseal"
	sealPrefix = chacha20poly1305.NonceSizeX - 5 // the rest of a nonce is the chunk's number and the mark of the last
	sealChunk  = 64 << 10
	sealTag    = 16
)

// sealedSnapshots encrypts the snapshots of another store. The sizes that it returns refer to
// the plain text, which is what raft sends.
type sealedSnapshots struct {
	raft.SnapshotStore
	aead cipher.AEAD
	path string
}

// plainSize returns the size of the plain text of a sealed snapshot of n bytes.
func plainSize(n int64) int64 {
	n -= int64(len(sealMagic)) + sealPrefix
	chunks := (n + sealChunk + sealTag - 1) / (sealChunk + sealTag)
	return max(n-chunks*sealTag, 0)
}

// Create implements raft.SnapshotStore, as do the methods below.
func (s *sealedSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, configIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, c, configIndex, t)
	if err != nil {
		return nil, err
	}
	out := &sealedSink{
		SnapshotSink: sink, chunks: newChunks(s.aead, index, term), buf: make([]byte, 0, sealChunk),
		file: filepath.Join(s.path, sink.ID()+".tmp", "state.bin"), // raft's sink doesn't expose its file
	}
	rand.Read(out.chunks.nonce[:sealPrefix]) // never fails
	if _, err := sink.Write(append([]byte(sealMagic), out.chunks.nonce[:sealPrefix]...)); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return out, nil
}

func (s *sealedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.SnapshotStore.List()
	for i, m := range all {
		c := *m
		c.Size = plainSize(m.Size)
		all[i] = &c
	}
	return all, err
}

func (s *sealedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	path := filepath.Join(s.path, id, "state.bin")
	head := make([]byte, len(sealMagic)+sealPrefix)
	if _, err := io.ReadFull(r, head); err != nil || string(head[:len(sealMagic)]) != sealMagic {
		return nil, nil, errors.Join(damaged("the snapshot %s has an unknown encryption format", path), r.Close())
	}
	in := &sealedReader{
		path: path, from: bufio.NewReaderSize(r, sealChunk+sealTag), close: r.Close,
		chunks: newChunks(s.aead, m.Index, m.Term),
	}
	copy(in.chunks.nonce, head[len(sealMagic):])
	c := *m
	c.Size = plainSize(m.Size)
	return &c, in, nil
}

// chunks generates the nonces of a snapshot's chunks, in order.
type chunks struct {
	aead           cipher.AEAD
	nonce          []byte
	number         uint32
	associatedData []byte
}

func newChunks(aead cipher.AEAD, index, term uint64) chunks {
	associatedData := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, index), term)
	return chunks{aead: aead, nonce: make([]byte, aead.NonceSize()), associatedData: associatedData}
}

// chunkKind is the last byte of a chunk's nonce.
type chunkKind byte

const innerChunk, lastChunk chunkKind = 0, 1

// nextNonce returns the nonce of the next chunk.
func (c *chunks) nextNonce(kind chunkKind) []byte {
	binary.BigEndian.PutUint32(c.nonce[sealPrefix:], c.number)
	c.nonce[sealPrefix+4] = byte(kind)
	c.number++
	return c.nonce
}

type sealedSink struct {
	raft.SnapshotSink
	chunks
	buf  []byte // plain text of the current chunk
	out  []byte // reused for each sealed chunk
	file string // that raft writes to
}

func (s *sealedSink) Write(p []byte) (int, error) {
	written := 0
	for len(p) > 0 {
		if len(s.buf) == sealChunk { // there is more, so it isn't the last chunk
			if err := s.flush(innerChunk); err != nil {
				return written, err
			}
		}
		n := min(len(p), sealChunk-len(s.buf))
		s.buf = append(s.buf, p[:n]...)
		p, written = p[n:], written+n
	}
	return written, nil
}

// flush encrypts and writes the current chunk.
func (s *sealedSink) flush(kind chunkKind) error {
	s.out = s.aead.Seal(s.out[:0], s.nextNonce(kind), s.buf, s.associatedData)
	s.buf = s.buf[:0]
	_, err := s.SnapshotSink.Write(s.out)
	if s.number%syncEvery == 0 {
		s.sync()
	}
	return err
}

// syncEvery is after how many chunks a snapshot is written to the disk. Syncs of the log wait for that, so it must
// not happen for the whole snapshot at once.
const syncEvery = 64

// sync ignores errors, as raft syncs the file again when it closes it, by a descriptor that still reports them.
func (s *sealedSink) sync() {
	if f, err := os.Open(s.file); err == nil {
		_ = f.Sync()
		f.Close()
	}
}

func (s *sealedSink) Close() error {
	if err := s.flush(lastChunk); err != nil {
		return errors.Join(err, s.SnapshotSink.Cancel())
	}
	return s.SnapshotSink.Close()
}

type sealedReader struct {
	chunks
	path  string
	from  *bufio.Reader
	close func() error
	chunk []byte
	plain []byte    // not read yet
	kind  chunkKind // of the current chunk
}

func (r *sealedReader) Read(p []byte) (int, error) {
	for len(r.plain) == 0 {
		if r.kind == lastChunk {
			return 0, io.EOF
		}
		if err := r.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.plain)
	r.plain = r.plain[n:]
	return n, nil
}

// fill reads and decrypts the next chunk.
func (r *sealedReader) fill() error {
	if r.chunk == nil {
		r.chunk = make([]byte, sealChunk+sealTag)
	}
	n, err := io.ReadFull(r.from, r.chunk) // the last chunk may be short
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.EOF) {
		return err
	}
	// The last chunk is the one that nothing follows. In a truncated file, it then gets the wrong nonce.
	if _, err := r.from.Peek(1); err != nil {
		r.kind = lastChunk
	}
	if r.plain, err = r.aead.Open(r.chunk[:0], r.nextNonce(r.kind), r.chunk[:n], r.associatedData); err != nil {
		return damaged("the snapshot %s is corrupt: it can't be decrypted", r.path)
	}
	return nil
}

func (r *sealedReader) Close() error { return r.close() }
