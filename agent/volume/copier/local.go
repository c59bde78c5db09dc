package copier

import (
	"context"
	"errors"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// Local is both sides of a pass between two folders of this host. It clones files where it can. Unlike Receive, it
// doesn't wait for the disk: see Sync.
func Local(ctx context.Context, from, to string, send SendOptions, receive ReceiveOptions) (Stats, error) {
	source, target := net.Pipe()
	defer source.Close()
	defer target.Close()
	r := newReceiver(target, to, receive)
	r.local = true
	if CanClone(from, to) {
		top, err := openTop(from)
		if err != nil {
			return Stats{}, err
		}
		defer top.close()
		r.cloner = &cloner{source: top, settler: newSettler(r.alive)}
	}
	sent := make(chan error)
	go func() { sent <- Send(ctx, source, from, send) }()
	stats, err := r.pass(ctx)
	sendErr := <-sent
	// If the source has failed, the target only has the text of its error, so the original is returned.
	if err == nil || errors.As(err, new(*PeerError)) {
		err = sendErr
	}
	return stats, err
}

// Sync makes all that was written to the file system of a folder durable.
func Sync(path string) error {
	top, err := openTop(path)
	if err != nil {
		return err
	}
	defer top.close()
	return failure("sync", path, unix.Syncfs(top.fd))
}

// CanClone reports whether the files of one folder can be cloned into another. It changes neither.
func CanClone(from, to string) bool {
	source, err := os.Open(from)
	if err != nil {
		return false
	}
	defer source.Close()
	var files [2]int // Two files without names, on the target's file system.
	for i := range files {
		if files[i], err = unix.Open(to, unix.O_TMPFILE|unix.O_RDWR|unix.O_CLOEXEC, 0o600); err != nil {
			return false
		}
		defer unix.Close(files[i])
	}
	if unix.IoctlFileClone(files[0], files[1]) != nil {
		return false // The target's file system has no clones.
	}
	// Cloning the source folder itself always fails: with EXDEV if it is on another file system, and otherwise with
	// EISDIR. Device numbers can't tell that, because each subvolume of Btrfs has its own.
	return unix.IoctlFileClone(files[0], int(source.Fd())) == unix.EISDIR
}

// cloner is the target's own access to the source.
type cloner struct {
	source  *folder
	settler settler
}

// clone makes the target's file share the blocks of the source's, and tells the source to skip it. If that isn't
// possible, it returns false, and leaves it to the ordinary copy to succeed or to say why. j.have is then up to date.
func (p *planner) clone(j *job) (cloned bool, err error) {
	from, before, err := p.cloner.source.open(j.dir.relPath(j.name), j.inode, os.O_RDONLY)
	if err != nil {
		return false, nil
	}
	defer from.Close()
	settled := false
	if !p.last { // Settling only benefits a later pass, and tasks are waiting for this one.
		if settled, err = p.cloner.settler.settle(from, before); err != nil {
			return false, nil
		}
	}
	var to *os.File
	if j.isNew {
		to, err = j.dir.create(j.name)
	} else if err = j.dir.allow(j.name, j.have, 0o600); err == nil {
		to, _, err = j.dir.open(j.name, j.have, os.O_WRONLY)
	}
	path := j.dir.path(j.name)
	if err != nil {
		return false, failure("write", path, err)
	}
	defer to.Close()
	if !j.isNew && j.have.size > before.size { // A clone never shortens a file.
		err = to.Truncate(0)
	}
	if err != nil || unix.IoctlFileClone(int(to.Fd()), int(from.Fd())) != nil {
		j.isNew = false // The ordinary copy must open the file, which exists even if it was new.
		j.have, err = fileObject(to).stat()
		return false, failure("write", path, err)
	}
	return p.finishClone(j, from, to, settled)
}

// finishClone sets the attributes of a clone, and records it for the next pass.
func (p *planner) finishClone(j *job, from, to *os.File, settled bool) (cloned bool, err error) {
	after, err := fileObject(from).attrs()
	if err != nil {
		return false, failure("read", from.Name(), err)
	}
	if !isRoot() { // Other users need write permission to set extended attributes.
		err = to.Chmod(0o600)
	}
	if err == nil {
		_, err = fileObject(to).apply(after)
	}
	n, statErr := fileObject(to).stat()
	if err = errors.Join(err, statErr); err != nil {
		return false, failure("set the attributes of", j.dir.path(j.name), err)
	}
	// A file that has changed since it was listed gets no stamp of the source, so the next pass clones it again. In a
	// last pass, the source's second walk finds the change, and fails the pass.
	rec := record{Target: n.stamp(), SourceID: j.id(), Hashes: noHashes}
	if settled && after.stamp() == j.stamp() {
		rec.Source = j.stampIn(p.bootID)
	}
	p.count(func(s *Stats) {
		s.Cloned += uint64(j.used)
		s.Done += uint64(j.used)
	})
	if err := p.remember(n, rec); err != nil {
		return false, err
	}
	return true, p.write(kindSkip, nil)
}
