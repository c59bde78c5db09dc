package layerfile

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"orch/engine/api/layerchunk"
	"orch/internal/atomicfile"
)

// A layer arrives as chunks, each of which is one zstd frame. All but the last have layerchunk.Size bytes once they are
// decompressed, and offsets count those bytes. A sender calls Begin, appends the chunks from Offset on, and calls
// Commit, which checks the hash and renames ID.part to ID.zst.
//
// Say a client and another engine send the same layer at once. Each has a Writer with its own offset, and they share
// one upload. If the file has 5 chunks and a writer brings the third, Append only advances that writer's offset.
//
// upload.mu is locked before Store.mu.

// syncEvery is how many bytes an upload writes between two syncs. On a journaling file system, the log's fsync may have
// to wait for all that was written before it, so that must stay small.
const syncEvery = 4 << 20

// upload is the partial file of a layer. All writers of the layer share it: whoever has the next chunk first appends
// it. So none waits for another one, and the disk holds the layer once.
type upload struct {
	id, path string
	writers  int // guarded by Store.mu

	mu       sync.Mutex
	end      cursor // its file is nil until the first writer has opened it
	size     uint64 // uncompressed
	hash     hash.Hash
	decoded  []byte // buffer
	unsynced int    // bytes since the last sync
	phase    phase
	failure  error // why the file was discarded
}

// phase is how far an upload has come.
type phase int

const (
	unopened  phase = iota // no writer has looked at the disk yet
	receiving              // the partial file is open
	stored                 // the layer is complete and synced
	discarded
)

// Writer adds a layer to a Store. It is for one goroutine, which must call Close.
type Writer struct {
	store       *Store
	upload      *upload
	offset      uint64
	contributed uint64 // uncompressed bytes of the file that came from this writer
}

// Begin starts or continues the upload of a layer.
func (s *Store) Begin(id string) (*Writer, error) {
	path, err := s.path(id)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	u := s.uploads[id]
	if u == nil {
		u = &upload{id: id, path: path}
		if s.uploads == nil {
			s.uploads = map[string]*upload{}
		}
		s.uploads[id] = u
	}
	u.writers++
	s.mu.Unlock()

	w := &Writer{store: s, upload: u}
	if err := w.join(); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// IsReceiving reports whether a layer has a Writer.
func (s *Store) IsReceiving(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.uploads[id] != nil
}

// join sets the offset at which a new writer starts. The first writer also finds out what the disk has of the layer.
func (w *Writer) join() error {
	s, u := w.store, w.upload
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.phase == unopened {
		// If the layer is complete already, Pin keeps Sweep from deleting it. After any error, it is uploaded again.
		if info, err := s.Stat(u.id); err == nil && s.Pin(u.id) == nil {
			u.size = info.Size
			w.endUpload(stored)
		} else if err := u.resume(); err != nil {
			return w.discard(err)
		}
	}
	w.offset = u.size
	if u.phase != stored {
		// Another writer may have appended the short last chunk, and not have committed yet.
		w.offset -= u.size % layerchunk.Size // a sender can only start at a chunk
	}
	return u.failure
}

// resume opens the partial file, and keeps its full chunks up to the first one that is damaged.
func (u *upload) resume() error {
	dir := filepath.Dir(u.path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := atomicfile.Sync(filepath.Dir(dir)); err != nil { // the folder may be new, and has to survive a crash
		return err
	}
	file, err := os.OpenFile(u.path+partial, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	u.end, u.hash = cursor{file: file}, sha256.New()
	u.phase = receiving
	u.skipIntactChunks()
	return file.Truncate(u.end.at)
}

// skipIntactChunks moves u.end behind the full and intact chunks at the start of the file, and hashes them.
func (u *upload) skipIntactChunks() {
	var frame []byte
	for {
		ahead := u.end // a copy, so that u.end stays in front of a chunk that is bad
		var err error
		if frame, err = ahead.next(frame); err != nil {
			return
		}
		u.decoded, err = layerchunk.Decode(u.decoded, frame)
		if err != nil || len(u.decoded) != layerchunk.Size {
			return
		}
		u.hash.Write(u.decoded)
		u.size += layerchunk.Size
		u.end = ahead
	}
}

// Offset returns the uncompressed offset of the chunk that Append expects.
func (w *Writer) Offset() uint64 { return w.offset }

// IsStored reports whether the layer is complete and synced, which may be the work of another Writer.
func (w *Writer) IsStored() bool {
	w.upload.mu.Lock()
	defer w.upload.mu.Unlock()
	return w.upload.phase == stored
}

// Append adds the next chunk. If the disk has no room for it, the whole upload is discarded.
func (w *Writer) Append(frame []byte) (err error) {
	u := w.upload
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case u.phase == discarded:
		return u.failure
	case w.offset < u.size: // another writer has appended this chunk already
		w.offset = min(w.offset+layerchunk.Size, u.size)
		return nil
	case u.phase == stored: // the layer was complete without this chunk, as when Begin has found it on the disk
		return nil
	case u.size%layerchunk.Size != 0:
		// The short chunk is already in the file. An invalid frame, as below, isn't, so the file can stay.
		return w.discardWrongContent(
			"only the last chunk of layer %s may be shorter than %d bytes", u.id, layerchunk.Size)
	case len(frame) > frameLimit:
		return fmt.Errorf("%w: a chunk of layer %s has %d bytes", ErrInvalid, u.id, len(frame))
	}
	if u.decoded, err = layerchunk.Decode(u.decoded, frame); err != nil {
		return fmt.Errorf("%w: layer %s: %w", ErrInvalid, u.id, err)
	}
	if len(u.decoded) == 0 {
		return fmt.Errorf("%w: a chunk of layer %s is empty", ErrInvalid, u.id)
	}
	fits, err := w.store.makeRoom(uint64(len(frame)) + 2*markSize) // with its header, and the trailer
	if err != nil {
		return err
	}
	if !fits {
		return w.discard(ErrFull)
	}
	if err := u.write(frame); err != nil {
		return w.discard(err)
	}
	u.hash.Write(u.decoded)
	u.size += uint64(len(u.decoded))
	w.offset = u.size
	w.contributed += uint64(len(u.decoded))
	return nil
}

func (u *upload) write(frame []byte) error {
	for _, b := range [][]byte{header(u.end.number, frame).bytes(), frame} {
		if _, err := u.end.file.WriteAt(b, u.end.at); err != nil {
			return err
		}
		u.end.at += int64(len(b))
	}
	u.end.number++
	u.unsynced += len(frame)
	if u.unsynced < syncEvery {
		return nil
	}
	u.unsynced = 0
	return u.end.file.Sync()
}

// Commit declares the layer complete. It checks the hash, and returns once the file and its name are synced.
func (w *Writer) Commit() error {
	u := w.upload
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.phase != receiving {
		return u.failure // nil if another writer has committed it
	}
	if got := idPrefix + hex.EncodeToString(u.hash.Sum(nil)); got != u.id {
		// Another writer has appended more than this one has sent, and may still complete the layer. So the file stays.
		if w.offset < u.size {
			return ErrConflict
		}
		return w.discardWrongContent("the content that was sent as layer %s has the hash %s", u.id, got)
	}
	if err := u.finish(); err != nil {
		return w.discard(err)
	}
	w.endUpload(stored)
	return nil
}

func (u *upload) finish() error {
	if _, err := u.end.file.WriteAt(trailer(u.size).bytes(), u.end.at); err != nil {
		return err
	}
	if err := u.end.file.Sync(); err != nil {
		return err
	}
	if err := os.Rename(u.path+partial, u.path+complete); err != nil {
		return err
	}
	return atomicfile.Sync(filepath.Dir(u.path))
}

// discardWrongContent discards an upload with wrong content. If all of the file came from this writer, it gets
// ErrInvalid, which is final. Otherwise another sender may be to blame, so it gets ErrConflict, which asks it to send
// the layer again.
func (w *Writer) discardWrongContent(format string, args ...any) error {
	err := w.discard(ErrConflict)
	if w.contributed == w.upload.size {
		return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
	}
	return err
}

// discard removes the partial file, and makes all of its writers fail. After a failed sync, the kernel may show content
// that the disk lacks, so nothing of the file can be trusted.
func (w *Writer) discard(why error) error {
	if errors.Is(why, syscall.ENOSPC) || errors.Is(why, syscall.EDQUOT) {
		why = ErrFull
	}
	_ = os.Remove(w.upload.path + partial) // if it stays, the next upload checks it, or Sweep removes it
	w.upload.failure = why
	w.endUpload(discarded)
	return why
}

// endUpload records an outcome, and removes the upload from the store, so that the next Begin looks at the disk again.
// The writers that it has keep it, and learn its outcome from it.
func (w *Writer) endUpload(outcome phase) {
	w.upload.phase = outcome
	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	if w.store.uploads[w.upload.id] == w.upload {
		delete(w.store.uploads, w.upload.id)
	}
}

// Close ends the writer. What it has appended stays for the next one.
func (w *Writer) Close() {
	s, u := w.store, w.upload
	s.mu.Lock()
	defer s.mu.Unlock()
	u.writers--
	if u.writers > 0 {
		return
	}
	if s.uploads[u.id] == u {
		delete(s.uploads, u.id)
	}
	// No other writer is left, so u.mu isn't needed.
	if u.end.file != nil {
		u.end.file.Close() // what counts was synced
	}
}
