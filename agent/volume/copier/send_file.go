package copier

import (
	"bytes"
	"context"
	"math"
	"os"
)

// sendFile sends the blocks of a regular file that differ from the target's. k and d are the first frame of the answer.
// Only the size that was listed is sent, so a file that keeps growing doesn't hold up the pass.
func (s *sender) sendFile(ctx context.Context, l listed, k kind, d *decoder) error {
	theirs := &targetHashes{sender: s, blocks: blocksIn(l.size)}
	if err := theirs.take(k, d); err != nil {
		return err
	}
	path := l.dir.path(l.name)
	f, before, err := l.dir.open(l.name, l.inode, os.O_RDONLY)
	if err != nil {
		// The target's hashes must be read in any case, or they would be taken for the answer to the next entry.
		if err := theirs.dropAll(); err != nil {
			return err
		}
		return s.sendNone(l, err)
	}
	defer f.Close()
	settled := false
	if !s.last { // Settling only benefits a later pass, and tasks are waiting for this one.
		if settled, err = s.settler.settle(f, before); err != nil {
			return failure("sync", path, err)
		}
	}
	size, err := s.sendBlocks(ctx, f, l.size, theirs)
	if err != nil {
		return err
	}
	after, err := fileObject(f).attrs()
	if err != nil {
		return failure("read", path, err)
	}
	if size != l.size || after.stamp() != l.stamp() {
		settled = false
		if err := s.noteChange(path); err != nil {
			return err
		}
	}
	return s.write(kindAttrs, make(encoder, 0, 128).flag(settled).number(size).attrs(after))
}

// sendBlocks returns the size that it has covered, which is less than it was given if the file has shrunk.
func (s *sender) sendBlocks(ctx context.Context, f *os.File, size int64, theirs *targetHashes) (int64, error) {
	sparse := size > 0 && hasHoles(f, size)
	spans := func(yield func(span) bool) { yield(span{0, size}) }
	if sparse {
		spans = dataSpans(f, size)
	}
	chunks := 0
	for span := range spans {
		for at := span.from; at < span.to && at < size; at += chunkSize {
			if ctx.Err() != nil {
				return 0, context.Cause(ctx)
			}
			data, err := readAt(f, s.buf, at, span.to)
			if err != nil {
				return 0, failure("read", f.Name(), err)
			}
			if int64(len(data)) < min(chunkSize, span.to-at) {
				size = at + int64(len(data)) // The file has shrunk.
			}
			if err := s.sendChunk(data, at, sparse, theirs); err != nil {
				return 0, err
			}
			chunks++
			if chunks%chunksPerProgress == 0 {
				if err := s.sendPosition(at, sparse); err != nil {
					return 0, err
				}
			}
		}
	}
	return size, theirs.punchUpTo(theirs.blocks)
}

// chunksPerProgress is how many chunks of a file the source reads before it tells the target how far it has got.
const chunksPerProgress = 64

// sendPosition sends a frame without data. Otherwise a large file in which nothing differs would look like a stall.
func (s *sender) sendPosition(offset int64, sparse bool) error {
	if err := s.write(kindData, encoder{}.number(offset).flag(sparse)); err != nil {
		return err
	}
	return s.flush()
}

// sendChunk sends each run of blocks that differ as one frame.
func (s *sender) sendChunk(data []byte, offset int64, sparse bool, theirs *targetHashes) error {
	run := 0 // where the blocks begin that differ and weren't sent yet
	send := func(end int) error {
		if run >= end {
			return nil
		}
		return s.write(kindData, encoder{}.number(offset+int64(run)).flag(sparse), data[run:end]...)
	}
	for at := 0; at < len(data); at += blockSize {
		block := data[at:min(at+blockSize, len(data))]
		isHole := sparse && isZero(block) // If the target has data there, the next punchUpTo removes it.
		if !isHole {
			same, err := theirs.matches((offset+int64(at))/blockSize, block)
			if err != nil {
				return err
			}
			if !same {
				continue // The block extends the run.
			}
		}
		if err := send(at); err != nil {
			return err
		}
		run = at + blockSize
	}
	return send(len(data))
}

// targetHashes reads the hashes of the target's blocks as they arrive. The target sends none for its holes.
type targetHashes struct {
	*sender
	blocks int64          // of the source's file
	next   int64          // the block of the first of hashes; math.MaxInt64 after the last
	hashes []byte         // part of the current frame
	own    [hashSize]byte // a buffer for the hash of the source's block
}

// take makes a frame of the target's answer the current one.
func (t *targetHashes) take(k kind, d *decoder) error {
	if k == kindWant { // It follows the last hashes.
		t.next = math.MaxInt64
		return nil
	}
	first := d.upTo(t.blocks)
	count := int64(len(d.rest) / hashSize)
	isWellFormed := !d.bad && count > 0 && len(d.rest)%hashSize == 0
	isInRange := first >= t.next && first+count <= t.blocks
	if k != kindHashes || !isWellFormed || !isInRange {
		return malformed("an answer of kind %d isn't the next hashes of a file", k)
	}
	t.next, t.hashes = first, d.rest
	return nil
}

// drop moves on by some hashes of the current frame.
func (t *targetHashes) drop(count int64) error {
	t.next += count
	t.hashes = t.hashes[count*hashSize:]
	if len(t.hashes) > 0 {
		return nil
	}
	k, d, err := t.answer()
	if err != nil {
		return err
	}
	return t.take(k, d)
}

// dropAll reads the rest of the target's answer, and leaves its file as it is.
func (t *targetHashes) dropAll() error {
	for t.next < t.blocks {
		if err := t.drop(int64(len(t.hashes) / hashSize)); err != nil {
			return err
		}
	}
	return nil
}

// punchUpTo drops the hashes before a block. The source had no data to compare with them, so the target is told to
// make their blocks holes.
func (t *targetHashes) punchUpTo(block int64) error {
	for t.next < block {
		count := min(block-t.next, int64(len(t.hashes)/hashSize))
		if err := t.write(kindHole, encoder{}.number(t.next*blockSize, (t.next+count)*blockSize)); err != nil {
			return err
		}
		if err := t.drop(count); err != nil {
			return err
		}
	}
	return nil
}

// matches reports whether the target has the same data in a block. Blocks that it wasn't called for are holes.
func (t *targetHashes) matches(block int64, data []byte) (bool, error) {
	if err := t.punchUpTo(block); err != nil {
		return false, err
	}
	if t.next != block { // The target has a hole there, or its file is shorter.
		return false, nil
	}
	same := bytes.Equal(t.hasher.append(t.own[:0], data), t.hashes[:hashSize])
	return same, t.drop(1)
}
