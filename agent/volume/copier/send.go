package copier

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
)

// SendOptions configures the source's side of a pass.
type SendOptions struct {
	// Last says that nothing writes to the folder any more, so that a change during the pass is an error.
	Last bool
}

// Send is the source's side of a pass. It keeps nothing between passes, and returns when the target has synced its
// copy. Files may change or vanish meanwhile unless the pass is the last; a file that can't be read is always an error.
//
// The stream's Close must interrupt its Read and Write. Send closes it if it fails or ctx ends.
func Send(ctx context.Context, stream io.ReadWriteCloser, path string, opts SendOptions) error {
	// Two entries of the window are outside the channel: one that list has just written, and one in sendBody.
	s := &sender{
		conn: newConn(stream, "target"), path: path, last: opts.Last, listed: make(chan listed, window-2),
		buf: make([]byte, chunkSize),
	}
	// If the stream breaks during a sync, the next write tells.
	s.settler = newSettler(func() { _ = s.alive() })
	defer s.folders.closeAll()
	return s.run(ctx, s.sendBodies, s.list)
}

type sender struct {
	*conn
	path    string
	last    bool
	listed  chan listed
	folders openFolders
	changed atomic.Int64 // for Stats.Changed
	walked  int          // entries visited by walks that send nothing
	frames  int          // of the list, so far
	sum     digest       // of the stamps of all that was listed; complete when listed is closed

	// Only sendBodies uses these.
	hasher  hasher
	settler settler
	buf     []byte
}

// listed is a frame of the list that the target has yet to answer.
type listed struct {
	dir  *folder
	name string // empty: the end of dir
	inode
}

func (l listed) isFolderEnd() bool { return l.name == "" }

// bootID keeps the stamps of different hosts apart, and those from before a power cut.
var bootID = sync.OnceValue(func() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return rand.Text()
	}
	return string(id)
})

// list sends the tree's entries, without waiting for the answers to the previous ones.
func (s *sender) list(ctx context.Context) error {
	top, err := openTop(s.path)
	if err != nil {
		return err
	}
	s.folders.add(top)
	hello := encoder{}.text(protocol).flag(s.last).text(bootID())
	if err := s.write(kindHello, hello); err != nil {
		return err
	}
	if err := s.flush(); err != nil {
		return err
	}
	if !s.last { // Tasks wait for a last pass, so it isn't measured. The target has the previous pass's totals.
		total, err := measure(ctx, s.path, s.walking)
		if err == nil {
			err = s.write(kindProgress, encoder{}.number(int64(total.Size), int64(total.Files)))
		}
		if err != nil {
			return err
		}
	}
	return s.listTree(ctx, top)
}

// sendListed sends a frame of the list, and queues it for sendBodies. It blocks while the window is full.
func (s *sender) sendListed(ctx context.Context, k kind, fields encoder, l listed) error {
	if err := s.write(k, fields); err != nil {
		return err
	}
	s.frames++
	if s.frames%entriesPerFlush == 0 {
		if err := s.flush(); err != nil {
			return err
		}
	}
	select {
	case s.listed <- l:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// listTree walks the tree, and sums up its stamps for checkUnchanged. It leaves folders open for sendBody to close.
func (s *sender) listTree(ctx context.Context, top *folder) error {
	entry := func(d *folder, name string, n inode) error {
		return s.sendListed(ctx, kindEntry, make(encoder, 0, 128).text(name).inode(n), listed{d, name, n})
	}
	w := walker{
		entry: func(d *folder, name string, n inode) error {
			s.sum.add(d, name, n)
			return entry(d, name, n)
		},
		enter: func(d *folder, name string, n inode) error {
			s.folders.add(d)
			s.sum.add(d, "", n)
			return entry(d, name, n)
		},
		leave: func(d *folder) error { return s.sendListed(ctx, kindLeave, nil, listed{dir: d}) },
		gone:  s.noteChange,
	}
	n, err := top.self().stat()
	if err != nil {
		return failure("read", s.path, err)
	}
	s.sum.add(top, "", n)
	if err := w.walk(ctx, top); err != nil {
		return err
	}
	if err := w.leave(top); err != nil {
		return err
	}
	close(s.listed)
	return nil
}

// add includes an entry's path and stamp in a sum that doesn't depend on their order.
func (sum *digest) add(d *folder, name string, n inode) {
	stamp := n.stampIn(d.rel + "/" + name)
	subtle.XORBytes(sum[:], sum[:], stamp[:])
}

// walking tells the target now and then that the source is busy with a walk that sends nothing else.
func (s *sender) walking() error {
	s.walked++
	const entriesPerSignOfLife = 1024
	if s.walked%entriesPerSignOfLife != 0 {
		return nil
	}
	return s.alive()
}

func (s *sender) alive() error {
	if err := s.write(kindProgress, encoder{}.number(0, 0)); err != nil {
		return err
	}
	return s.flush()
}

// noteChange counts an entry that has changed or vanished during the pass. That fails a last pass.
func (s *sender) noteChange(path string) error {
	if s.last {
		return fmt.Errorf("%q changed during the last pass; stop whatever else writes to it, and try again", path)
	}
	s.changed.Add(1)
	return nil
}

// answer returns the target's next frame. It first sends what the target may be waiting for.
func (s *sender) answer() (kind, *decoder, error) {
	if s.in.Buffered() == 0 {
		if err := s.flush(); err != nil {
			return 0, nil, err
		}
	}
	return s.read()
}

// sendBodies reads the target's answers, and sends what it wants.
func (s *sender) sendBodies(ctx context.Context) error {
	hello, err := s.expect(kindHello)
	if err != nil {
		return err
	}
	key := hello.text()
	if len(key) != len(hashKey{}) {
		return malformed("a key of %d bytes", len(key))
	}
	if s.hasher, err = newHasher(hashKey([]byte(key))); err != nil {
		return err
	}
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case l, ok := <-s.listed:
			if !ok {
				return s.finish(ctx)
			}
			if err := s.sendBody(ctx, l); err != nil {
				return err
			}
		}
	}
}

// sendBody reads the target's answer to one frame of the list, and sends what that requests.
func (s *sender) sendBody(ctx context.Context, l listed) error {
	if l.isFolderEnd() {
		defer s.folders.close(l.dir)
	}
	k, d, err := s.answer()
	if err != nil {
		return err
	}
	switch {
	case k == kindSkip:
		return nil
	case k == kindTurn: // The entry is a hard link, which the target creates when this empty body arrives.
		return s.write(kindNone, nil)
	case l.isRegular():
		return s.sendFile(ctx, l, k, d)
	case k != kindWant || l.isDir(): // Only the end of a folder has a body, and not its entry.
		return malformed("an answer of kind %d for %q", k, l.dir.relPath(l.name))
	}
	return s.sendAttrs(l)
}

// sendAttrs sends the body of a symbolic link, a special file or the end of a folder.
func (s *sender) sendAttrs(l listed) error {
	a, err := l.dir.at(l.name).attrs()
	if err == nil && !l.isFolderEnd() && a.kind() != l.kind() {
		err = errReplaced
	}
	if err != nil {
		return s.sendNone(l, err)
	}
	// Only regular files are settled or have a size.
	return s.write(kindAttrs, encoder{}.flag(false).number(0).attrs(a))
}

// sendNone ends the body of a file that couldn't be read, if that is because it has vanished.
func (s *sender) sendNone(l listed, err error) error {
	if !isGone(err) {
		return failure("read", l.dir.path(l.name), err)
	}
	if err := s.noteChange(l.dir.path(l.name)); err != nil {
		return err
	}
	return s.write(kindNone, nil)
}

func (s *sender) finish(ctx context.Context) error {
	if err := s.flush(); err != nil {
		return err
	}
	if s.last { // The target syncs meanwhile.
		if err := s.checkUnchanged(ctx); err != nil {
			return err
		}
	}
	if err := s.write(kindFinish, encoder{}.number(s.changed.Load())); err != nil {
		return err
	}
	if err := s.flush(); err != nil {
		return err
	}
	_, err := s.expect(kindDone)
	return err
}

// checkUnchanged walks the tree again, and fails if it isn't as it was listed. The sum doesn't tell which entry
// differs, so the error names the one that was changed last.
func (s *sender) checkUnchanged(ctx context.Context) error {
	top, err := openTop(s.path)
	if err != nil {
		return err
	}
	defer top.close()
	var sum digest
	var newest listed
	add := func(d *folder, name string, n inode) error {
		sum.add(d, name, n)
		if newest.dir == nil || !n.ctime.time().Before(newest.ctime.time()) {
			newest = listed{d, name, n}
		}
		return s.walking()
	}
	n, err := top.self().stat()
	if err != nil {
		return failure("read", s.path, err)
	}
	if err := add(top, "", n); err != nil {
		return err
	}
	enter := func(d *folder, _ string, n inode) error { return add(d, "", n) }
	w := walker{entry: add, enter: enter, gone: s.noteChange}
	if err := w.walk(ctx, top); err != nil || sum == s.sum {
		return err
	}
	return s.noteChange(newest.dir.path(newest.name))
}
