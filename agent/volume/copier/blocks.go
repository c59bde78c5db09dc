package copier

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"io"
	"iter"
	"os"

	"golang.org/x/sys/unix"
)

const (
	pageSize  = 4 << 10        // the smallest hole
	blockSize = 16 << 10       // the unit that is compared
	chunkSize = 16 * blockSize // the unit that is read; it stays in the processor's cache
	hashSize  = 16
)

var zeros [blockSize]byte

func blocksIn(size int64) int64 { return (size + blockSize - 1) / blockSize }

// isZero takes at most a block.
func isZero(b []byte) bool { return bytes.Equal(b, zeros[:len(b)]) }

type hashKey [16]byte

// hasher hashes blocks with GMAC. Under a random key that the writers of the files never learn, two different blocks
// have the same hash with a probability below 2^-117. Nothing is encrypted, so the nonce can be fixed.
type hasher struct{ aead cipher.AEAD }

func newHasher(key hashKey) (hasher, error) {
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return hasher{}, err
	}
	aead, err := cipher.NewGCM(block)
	return hasher{aead}, err
}

// append appends the hash of each block of data.
func (h hasher) append(to, data []byte) []byte {
	for len(data) > 0 {
		n := min(len(data), blockSize)
		// GMAC is GCM without a plaintext: the block is the additional data, and Seal appends only the tag.
		to = h.aead.Seal(to, zeros[:h.aead.NonceSize()], nil, data[:n])
		data = data[n:]
	}
	return to
}

// span is a range of a file's bytes.
type span struct{ from, to int64 }

// dataSpans yields the parts of a file's first size bytes that aren't holes, widened to whole blocks. Where the file
// system can't tell, all is data.
func dataSpans(f *os.File, size int64) iter.Seq[span] {
	return func(yield func(span) bool) {
		for at := int64(0); at < size; {
			from, err := unix.Seek(int(f.Fd()), at, unix.SEEK_DATA)
			if err == unix.ENXIO || from >= size { // The rest is a hole.
				return
			} else if err != nil {
				from = at
			}
			to, err := unix.Seek(int(f.Fd()), from, unix.SEEK_HOLE)
			if err != nil || to <= from { // A task may have punched a hole between the two calls.
				to = size
			}
			at = min(size, blocksIn(to)*blockSize)
			if !yield(span{from / blockSize * blockSize, at}) {
				return
			}
		}
	}
}

// hasHoles reports whether a file of the given size has any.
func hasHoles(f *os.File, size int64) bool {
	at, err := unix.Seek(int(f.Fd()), 0, unix.SEEK_HOLE)
	return err == nil && at < size
}

// readAt returns less than it was asked for only at the end of the file.
func readAt(f *os.File, buf []byte, offset, end int64) ([]byte, error) {
	n, err := f.ReadAt(buf[:min(int64(len(buf)), end-offset)], offset)
	if err == io.EOF {
		err = nil
	}
	return buf[:n], err
}

// writeSparse writes data but for its pages of zeros, which become holes. In a new file, they are holes already.
func writeSparse(f *os.File, data []byte, offset int64, isNew bool) (written int, err error) {
	for from := 0; from < len(data); {
		to, isHole := runOfPages(data, from)
		if !isHole {
			run := data[from:min(to, len(data))]
			_, err = f.WriteAt(run, offset+int64(from))
			written += len(run)
		} else if !isNew {
			// This may reach beyond the end of the file, because only a page that is punched whole is freed.
			err = punch(f, span{offset + int64(from), offset + int64(to)})
		}
		if err != nil {
			return written, err
		}
		from = to
	}
	return written, nil
}

// runOfPages finds the pages from an offset on that are all zeros, or that all have data. Their end is rounded up to a
// whole page.
func runOfPages(data []byte, from int) (to int, areZero bool) {
	page := func(at int) []byte { return data[at:min(at+pageSize, len(data))] }
	areZero = isZero(page(from))
	to = from + pageSize
	for to < len(data) && isZero(page(to)) == areZero {
		to += pageSize
	}
	return to, areZero
}

// punch makes a hole, or writes zeros on a file system that can't. The caller sets the file's size afterwards.
func punch(f *os.File, s span) error {
	var err error = unix.EINTR
	for err == unix.EINTR {
		err = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, s.from, s.to-s.from)
	}
	if err != unix.EOPNOTSUPP {
		return err
	}
	for at := s.from; at < s.to; at += blockSize {
		if _, err := f.WriteAt(zeros[:min(blockSize, s.to-at)], at); err != nil {
			return err
		}
	}
	return nil
}
