package layerfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"

	"orch/engine/api/layerchunk"
)

// A file is a sequence of chunks, each behind a header, and then a trailer. Headers and the trailer are skippable
// frames (RFC 8878, section 3.1.2) of the same size, so `zstd -d` turns the file into the layer. Numbers are
// little-endian:
//
//	header   chunkMagic, 12, length of the frame (8 bytes), CRC-32C of the chunk's number (8 bytes) and the frame
//	trailer  endMagic, 12, uncompressed size of the layer (8 bytes), CRC-32C of that size
const (
	chunkMagic, endMagic = 0x184D2A50, 0x184D2A51
	markSize             = 20
	// frameLimit is above the size of a chunk that zstd can't compress, so it is not a user's limit.
	frameLimit = layerchunk.Size + 64<<10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// mark is a header or the trailer.
type mark struct {
	magic uint32
	value uint64 // in a header, the length of the frame; in the trailer, the size of the layer
	crc   uint32
}

// checksum includes the chunk's number, so that an intact chunk in the wrong place is noticed, too.
func checksum(number uint64, frame []byte) uint32 {
	return crc32.Update(crc32.Checksum(binary.LittleEndian.AppendUint64(nil, number), castagnoli), castagnoli, frame)
}

func header(number uint64, frame []byte) mark {
	return mark{chunkMagic, uint64(len(frame)), checksum(number, frame)}
}

func trailer(size uint64) mark { return mark{endMagic, size, checksum(size, nil)} }

func (m mark) bytes() []byte {
	b := binary.LittleEndian.AppendUint32(make([]byte, 0, markSize), m.magic)
	b = binary.LittleEndian.AppendUint32(b, markSize-8) // the length of what follows the magic and this field
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(b, m.value), m.crc)
}

func readMark(f *os.File, at int64) (mark, error) {
	var b [markSize]byte
	if _, err := f.ReadAt(b[:], at); err != nil {
		return mark{}, fmt.Errorf("cannot read at byte %d: %w", at, err)
	}
	le := binary.LittleEndian
	if le.Uint32(b[4:]) != markSize-8 {
		return mark{}, fmt.Errorf("invalid header at byte %d", at)
	}
	return mark{le.Uint32(b[:]), le.Uint64(b[8:]), le.Uint32(b[16:])}, nil
}

// readTrailer returns the sizes of a complete file.
func readTrailer(f *os.File) (Info, error) {
	stat, err := f.Stat()
	if err != nil {
		return Info{}, err
	}
	m, err := readMark(f, max(0, stat.Size()-markSize))
	if err != nil {
		return Info{}, err
	}
	if m != trailer(m.value) {
		return Info{}, errors.New("its end is missing or invalid")
	}
	return Info{Size: m.value, Stored: uint64(stat.Size())}, nil
}

// chunks returns how many chunks hold size bytes.
func chunks(size uint64) uint64 { return (size + layerchunk.Size - 1) / layerchunk.Size }

// cursor is a place between two chunks of a file.
type cursor struct {
	file   *os.File
	at     int64
	number uint64 // of the next chunk
}

// skip moves behind the next chunk without reading it, and returns its header.
func (c *cursor) skip() (mark, error) {
	m, err := readMark(c.file, c.at)
	if err != nil {
		return m, err
	}
	if m.magic != chunkMagic || m.value > frameLimit {
		return m, fmt.Errorf("invalid header at byte %d", c.at)
	}
	c.at += markSize + int64(m.value)
	c.number++
	return m, nil
}

// next returns the next frame, in the memory of buf, once it has checked it.
func (c *cursor) next(buf []byte) ([]byte, error) {
	start := *c
	m, err := c.skip()
	if err != nil {
		return nil, err
	}
	frame := slices.Grow(buf[:0], int(m.value))[:m.value]
	if _, err := io.ReadFull(io.NewSectionReader(c.file, start.at+markSize, int64(m.value)), frame); err != nil {
		return nil, fmt.Errorf("cannot read the chunk at byte %d: %w", start.at, err)
	}
	if m != header(start.number, frame) {
		return nil, fmt.Errorf("wrong checksum of the chunk at byte %d", start.at)
	}
	return frame, nil
}
