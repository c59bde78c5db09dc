package copier

import (
	"encoding/binary"
	"io"
	"os"
	"sync"
)

// maxSpoolMemory is the size at which a spool moves to a file.
const maxSpoolMemory = 2 << 20

// spool is scratch space that is all zeros at first. Its file has no name, so it ends with the process.
type spool struct {
	dir string

	mu   sync.Mutex
	mem  []byte
	file *os.File
	end  int64 // of what was reserved
}

func (s *spool) read(b []byte, offset int64) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	if s.file != nil {
		if n, err = s.file.ReadAt(b, offset); err == io.EOF {
			err = nil
		}
	} else if offset < int64(len(s.mem)) {
		n = copy(b, s.mem[offset:])
	}
	clear(b[n:])
	return failure("read a temporary file in", s.dir, err)
}

func (s *spool) write(b []byte, offset int64) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	end := offset + int64(len(b))
	if s.file == nil && end <= maxSpoolMemory {
		s.mem = append(s.mem, make([]byte, max(0, int(end)-len(s.mem)))...)
		copy(s.mem[offset:], b)
		return nil
	}
	if s.file == nil {
		err = s.spill()
	}
	if err == nil {
		_, err = s.file.WriteAt(b, offset)
	}
	return failure("write a temporary file in", s.dir, err)
}

func (s *spool) spill() error {
	f, err := os.CreateTemp(s.dir, ".copier-")
	if err != nil {
		return err
	}
	if err = os.Remove(f.Name()); err == nil {
		_, err = f.Write(s.mem)
	}
	if err != nil {
		f.Close()
		return err
	}
	s.file, s.mem = f, nil
	return nil
}

// reserve returns the offset of an unused range.
func (s *spool) reserve(size int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.end += size
	return s.end - size
}

// add stores an item, and returns its offset.
func (s *spool) add(item []byte) (int64, error) {
	b := append(binary.LittleEndian.AppendUint32(nil, uint32(len(item))), item...)
	offset := s.reserve(int64(len(b)))
	return offset, s.write(b, offset)
}

// item returns what add has stored, and the offset of the next item.
func (s *spool) item(offset int64) (item []byte, next int64, err error) {
	var size [4]byte
	if err := s.read(size[:], offset); err != nil {
		return nil, 0, err
	}
	item = make([]byte, binary.LittleEndian.Uint32(size[:]))
	return item, offset + 4 + int64(len(item)), s.read(item, offset+4)
}

// close empties the spool.
func (s *spool) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file != nil {
		s.file.Close()
	}
	s.mem = nil
	s.file = nil
	s.end = 0
}
