package copier

import (
	"context"
	"os"

	"golang.org/x/sys/unix"
)

// planFile skips a regular file that is unchanged on both sides, and otherwise tells the source what the target has.
func (p *planner) planFile(ctx context.Context, j job) error {
	old, known, err := p.checkRecord(ctx, &j)
	if err != nil {
		return err
	}
	if known && old.Source == j.stampIn(p.bootID) {
		p.count(func(s *Stats) { s.Done += uint64(j.used) })
		if err := p.remember(j.have, old); err != nil {
			return err
		}
		return p.write(kindSkip, nil)
	}
	if p.cloner != nil {
		before := j.have
		if cloned, err := p.clone(&j); cloned || err != nil {
			return err
		}
		known = known && j.have == before // The failed clone may have truncated the file.
	}

	return p.requestBlocks(ctx, j, old, known)
}

// requestBlocks has the source send the blocks that differ. old and known are the results of checkRecord.
func (p *planner) requestBlocks(ctx context.Context, j job, old record, known bool) error {
	blocks := blocksIn(j.size)
	// The hashes move to a new place if they are void or don't fit, and if the file has shrunk, which would leave
	// stale ones beyond its end. The new place has room for the file to grow by a quarter.
	j.record = record{SourceID: j.id(), Hashes: old.Hashes, Room: old.Room}
	if !known || blocks > old.Room || j.size < j.have.size {
		j.record.Room = blocks + blocks/4
		j.record.Hashes = p.memory.hashes.reserve(j.record.Room * hashSize)
	}
	if j.isNew {
		return p.request(j, kindWant)
	}
	if err := j.dir.allow(j.name, j.have, 0o600); err != nil {
		return failure("write", j.dir.path(j.name), err)
	}
	if err := p.queue(j); err != nil {
		return err
	}
	stored := int64(noHashes)
	if known {
		stored = old.Hashes
	}
	if err := p.sendHashes(ctx, j, stored); err != nil {
		return err
	}
	return p.write(kindWant, nil)
}

// checkRecord returns the previous pass's record of the target's file, and whether it is known to describe that file
// still. It deletes a file that can't be changed in place, and marks the job as new.
func (p *planner) checkRecord(ctx context.Context, j *job) (old record, known bool, err error) {
	if j.isNew {
		return record{}, false, nil
	}
	old, _, err = p.memory.records.get(j.have.id())
	if err != nil {
		return record{}, false, err
	}
	isUntouched := old.Target == j.have.stamp()
	if j.have.hasLinks() {
		// Writing in place would also change the file's other names, which may be separate files on the source.
		isCopyOfSource := isUntouched && old.SourceID == j.id()
		if !isCopyOfSource {
			j.isNew = true
			return old, false, j.dir.remove(ctx, j.name)
		}
	}
	if j.have.ctime.nsec == 0 { // The file system may store whole seconds, and hide a change within the same one.
		return old, false, nil
	}
	return old, isUntouched && p.stamps.isReliable(j.dir.fd, j.have), nil
}

// sendHashes sends the hashes of the target's data, and stores them for the job's record. It takes them from the given
// offset of the memory, or from the file if that is noHashes. The job may already be writing to the file, but only to
// blocks whose hashes were sent, because the source waits for those.
func (p *planner) sendHashes(ctx context.Context, j job, stored int64) error {
	path := j.dir.path(j.name)
	f, _, err := j.dir.open(j.name, j.have, os.O_RDONLY)
	if err != nil {
		return failure("read", path, err)
	}
	defer f.Close()
	isStored := stored >= 0
	step := int64(16 * chunkSize) // Reading is slow, so the source gets those hashes in smaller frames.
	if isStored {
		step = maxHashSpan
	} else {
		unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_SEQUENTIAL)
	}
	var hashes []byte
	for span := range dataSpans(f, min(j.have.size, blocksIn(j.size)*blockSize)) {
		for from := span.from; from < span.to; from += step {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			first, to := from/blockSize, min(from+step, span.to)
			if isStored {
				hashes = p.buf[:blocksIn(to-from)*hashSize]
				err = p.memory.hashes.read(hashes, stored+first*hashSize)
			} else {
				hashes, err = p.appendHashes(hashes[:0], f, from, to)
				err = failure("read", path, err)
			}
			if err == nil && stored != j.record.Hashes { // They are new, or move to another place.
				err = p.memory.hashes.write(hashes, j.record.Hashes+first*hashSize)
			}
			if err == nil {
				err = p.write(kindHashes, encoder{}.number(first), hashes...)
			}
			if err == nil && !isStored && to-from == step { // The source can begin while this reads on.
				err = p.flush()
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// appendHashes reads a range of a file, and appends the hashes of its blocks.
func (p *planner) appendHashes(hashes []byte, f *os.File, from, to int64) ([]byte, error) {
	for at := from; at < to; at += chunkSize {
		data, err := readAt(f, p.buf, at, to)
		if err != nil {
			return nil, err
		}
		hashes = p.hasher.append(hashes, data)
	}
	return hashes, nil
}
