package layerfile

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"orch/engine/api/layerchunk"
)

const chunk = layerchunk.Size

// layer is a layer with its frames.
type layer struct {
	id      string
	content []byte
	frames  [][]byte
}

// newLayer returns a layer whose chunks differ, and compress to about 100 bytes.
func newLayer(seed byte, size int) layer {
	l, random := layer{content: make([]byte, size)}, rand.NewChaCha8([32]byte{seed})
	for data := range slices.Chunk(l.content, chunk) {
		_, _ = random.Read(data[:min(len(data), 16)])
		l.frames = append(l.frames, layerchunk.Encode(nil, data))
	}
	l.id = fmt.Sprintf("sha256:%x", sha256.Sum256(l.content))
	return l
}

func newStore(t *testing.T) *Store { return reopen(&Store{Dir: filepath.Join(t.TempDir(), "layers")}) }

func reopen(s *Store) *Store {
	return &Store{Dir: s.Dir, Room: func() (uint64, error) { return math.MaxUint64, nil }}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

// begin appends frames to an upload, and leaves it open.
func begin(t *testing.T, s *Store, id string, frames ...[]byte) *Writer {
	t.Helper()
	w, err := s.Begin(id)
	must(t, err)
	for _, frame := range frames {
		must(t, w.Append(frame))
	}
	return w
}

// put uploads what the store lacks of a layer, and returns the offset at which it started.
func put(s *Store, l layer) (uint64, error) {
	w, err := s.Begin(l.id)
	if err != nil {
		return 0, err
	}
	defer w.Close()
	from := w.Offset()
	for _, frame := range l.frames[min(len(l.frames), int(chunks(from))):] {
		if err := w.Append(frame); err != nil {
			return from, err
		}
	}
	return from, w.Commit()
}

// wantPut uploads a layer, which must start at an offset, and reads it back.
func wantPut(t *testing.T, s *Store, l layer, offset int) {
	t.Helper()
	if from, err := put(s, l); err != nil || from != uint64(offset) {
		t.Fatalf("the upload started at %d, want %d; error: %v", from, offset, err)
	}
	if frames, err := read(s, l.id, 0); err != nil || !slices.EqualFunc(frames, l.frames, bytes.Equal) {
		t.Fatalf("read %d frames that differ from the %d sent; error: %v", len(frames), len(l.frames), err)
	}
}

func read(s *Store, id string, offset int) (frames [][]byte, err error) {
	err = s.Read(id, uint64(offset), func(frame []byte) error {
		frames = append(frames, slices.Clone(frame))
		return nil
	})
	return frames, err
}

func file(s *Store, l layer, ext string) string {
	return filepath.Join(s.Dir, l.id[len(idPrefix):]+ext)
}

func wantFiles(t *testing.T, s *Store, want ...string) {
	t.Helper()
	got, err := filepath.Glob(filepath.Join(s.Dir, "*"))
	if slices.Sort(want); err != nil || !slices.Equal(got, want) {
		t.Fatalf("the files are %q, want %q; error: %v", got, want, err)
	}
}

func TestAFileIsValidZstd(t *testing.T) {
	decoder, err := zstd.NewReader(nil)
	must(t, err)
	defer decoder.Close()
	for _, size := range []int{0, 1, chunk, 2*chunk + 7} {
		s, l := newStore(t), newLayer(1, size)
		wantPut(t, s, l, 0)
		wantPut(t, s, l, size)
		stored, err := os.ReadFile(file(s, l, complete))
		must(t, err)
		if content, err := decoder.DecodeAll(stored, nil); err != nil || !bytes.Equal(content, l.content) {
			t.Errorf("a file of %d bytes decodes to %d others: %v", size, len(content), err)
		}
		if info, err := s.Stat(l.id); err != nil || info != (Info{uint64(size), uint64(len(stored))}) {
			t.Errorf("Stat of %d bytes: %+v, %v", size, info, err)
		}
	}
}

func TestReadFromAnOffset(t *testing.T) {
	s, l := newStore(t), newLayer(1, 2*chunk+7)
	wantPut(t, s, l, 0)
	for offset, skipped := range map[int]int{chunk: 1, 2 * chunk: 2, len(l.content): 3} {
		frames, err := read(s, l.id, offset)
		if err != nil || !slices.EqualFunc(frames, l.frames[skipped:], bytes.Equal) {
			t.Errorf("from %d: %d frames, %v", offset, len(frames), err)
		}
	}
	for _, offset := range []int{1, 3 * chunk} {
		_, err := read(s, l.id, offset)
		wantError(t, err, ErrInvalid)
	}
}

func TestResumeAfterARestart(t *testing.T) {
	l := newLayer(1, 2*chunk+7)
	for _, c := range []struct{ sent, torn, kept int }{{2, 0, 2}, {2, 1, 1}, {3, 0, 2}} {
		s := newStore(t)
		w := begin(t, s, l.id, l.frames[:c.sent]...)
		must(t, os.Truncate(file(s, l, partial), w.upload.end.at-int64(c.torn)))
		w.Close()
		_, err := s.Stat(l.id)
		wantError(t, err, ErrMissing)
		wantPut(t, reopen(s), l, c.kept*chunk)
		wantFiles(t, s, file(s, l, complete))
	}
}

func TestAStalledUploadBlocksNothing(t *testing.T) {
	l := newLayer(1, 2*chunk+7)
	for sent, offset := range []int{0, chunk, 2 * chunk, 2 * chunk} {
		s := newStore(t)
		stalled := begin(t, s, l.id, l.frames[:sent]...)
		wantPut(t, s, l, offset)
		for _, frame := range l.frames[sent:] {
			must(t, stalled.Append(frame))
		}
		must(t, stalled.Commit())
		stalled.Close()
		wantPut(t, s, l, len(l.content))
		wantFiles(t, s, file(s, l, complete))
	}
}

func TestConcurrentUploads(t *testing.T) {
	s, l := newStore(t), newLayer(1, 4*chunk+7)
	var work sync.WaitGroup
	for range 8 {
		work.Go(func() {
			if _, err := put(s, l); err != nil {
				t.Error(err)
			}
		})
	}
	work.Wait()
	wantPut(t, s, l, len(l.content))
	wantFiles(t, s, file(s, l, complete))
}

func TestInvalidUploads(t *testing.T) {
	l, short := newLayer(1, 2*chunk), newLayer(2, 7)
	for name, bad := range map[string]layer{
		"a path":            {id: "sha256:../../raft.db"},
		"no id":             {},
		"other content":     {id: l.id, frames: newLayer(2, chunk).frames},
		"a short chunk":     {id: l.id, frames: [][]byte{short.frames[0], l.frames[0]}},
		"no zstd":           {id: l.id, frames: [][]byte{[]byte("hello")}},
		"an empty chunk":    {id: l.id, frames: [][]byte{nil}},
		"two in one":        {id: l.id, frames: [][]byte{slices.Concat(l.frames...)}},
		"without its chunk": {id: l.id, frames: l.frames[:1]},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			_, err := put(s, bad)
			wantError(t, err, ErrInvalid)
			wantPut(t, s, l, 0)
		})
	}
}

func TestAWrongPartialFileCostsOneAttempt(t *testing.T) {
	s, l := newStore(t), newLayer(1, 2*chunk)
	begin(t, s, l.id, newLayer(2, chunk).frames...).Close()
	_, err := put(s, l)
	wantError(t, err, ErrConflict)
	wantPut(t, s, l, 0)
}

func TestNoFlippedBitIsServed(t *testing.T) {
	s, l := newStore(t), newLayer(1, chunk+7)
	wantPut(t, s, l, 0)
	intact, err := os.ReadFile(file(s, l, complete))
	must(t, err)
	for i := range intact {
		damaged := slices.Clone(intact)
		damaged[i] ^= 1 << (i % 8)
		must(t, os.WriteFile(file(s, l, complete), damaged, 0o600))
		frames, err := read(s, l.id, 0)
		if !errors.Is(err, ErrDamaged) || !slices.EqualFunc(frames, l.frames[:len(frames)], bytes.Equal) {
			t.Fatalf("byte %d: got %d frames and %v", i, len(frames), err)
		}
		wantFiles(t, s, file(s, l, partial))
	}
	wantPut(t, s, l, chunk) // the repair keeps the first chunk
}

func TestAFullDiskKeepsNothing(t *testing.T) {
	s, l := newStore(t), newLayer(1, 2*chunk)
	w := begin(t, s, l.id, l.frames[0])
	defer w.Close()
	s.Room = func() (uint64, error) { return 10, nil }
	wantError(t, w.Append(l.frames[1]), ErrFull)
	wantError(t, w.Commit(), ErrFull)
	wantFiles(t, s)
}

func TestInterruptedUploadsGiveUpTheirRoom(t *testing.T) {
	s, left, active, next := newStore(t), newLayer(1, 2*chunk), newLayer(2, 2*chunk), newLayer(3, 9)
	begin(t, s, left.id, left.frames[0]).Close()
	defer begin(t, s, active.id, active.frames[0]).Close()
	s.Room = func() (uint64, error) {
		if _, err := os.Stat(file(s, left, partial)); err == nil {
			return 0, nil
		}
		return math.MaxUint64, nil
	}
	wantPut(t, s, next, 0)
	wantFiles(t, s, file(s, active, partial), file(s, next, complete))
}

func TestSweep(t *testing.T) {
	s, now := newStore(t), time.Now()
	named, pushed, done, again := newLayer(1, 9), newLayer(2, 9), newLayer(3, 9), newLayer(4, 9)
	abandoned, active, foreign := newLayer(5, 9), newLayer(6, 9), filepath.Join(s.Dir, "notes.zst")
	for _, l := range []layer{named, pushed, done, again} {
		wantPut(t, s, l, 0)
	}
	begin(t, s, abandoned.id).Close()
	defer begin(t, s, active.id).Close()
	must(t, os.WriteFile(foreign, nil, 0o600))
	for _, l := range []layer{named, done, again} {
		must(t, s.Unpin(l.id, now.Add(time.Hour)))
	}
	must(t, s.Pin(again.id))
	must(t, s.Unpin(pushed.id, now.Add(-time.Hour))) // by the row of an earlier push
	isNamed := func(id string) bool { return id == named.id }
	always := []string{file(s, named, complete), file(s, active, partial), foreign}

	must(t, s.Sweep(isNamed, now.Add(-time.Hour)))
	wantFiles(t, s, append(always, file(s, pushed, complete), file(s, again, complete), file(s, abandoned, partial))...)
	must(t, s.Sweep(isNamed, now.Add(time.Hour)))
	wantFiles(t, s, always...)
	wantError(t, s.Pin(pushed.id), ErrMissing)
}
