package copier

import (
	"context"
	"io"
	"sync"
)

// ReceiveOptions configures the target's side of a pass.
type ReceiveOptions struct {
	// Memory is a folder for what the target keeps between passes, so that unchanged files aren't read again: about
	// 1 MiB per GiB, and 1 KiB per file. It is created if necessary. Losing it only costs time, and so does "".
	Memory   string
	Progress func(Stats) // called often, one call at a time; may be nil
}

// Receive is the target's side of a pass. It makes an existing folder equal to the source's, whatever it contains, and
// returns when that is on disk. Nothing else may write to the folder during a pass. After a failure, the folder is in
// some state in between, from which another pass can continue.
//
// The stream's Close must interrupt its Read and Write. Receive closes it if it fails or ctx ends.
func Receive(ctx context.Context, stream io.ReadWriteCloser, path string, opts ReceiveOptions) (Stats, error) {
	return newReceiver(stream, path, opts).pass(ctx)
}

func newReceiver(stream io.ReadWriteCloser, path string, opts ReceiveOptions) *receiver {
	return &receiver{
		conn: newConn(stream, "source"), path: path, memoryDir: opts.Memory, report: opts.Progress,
		greeted: make(chan struct{}), entries: make(chan entry, window), jobs: make(chan job, window),
	}
}

func (r *receiver) pass(ctx context.Context) (Stats, error) {
	defer r.close()
	err := r.run(ctx, r.receive, r.plan)
	return r.stats, err
}

func (r *receiver) close() {
	r.folders.closeAll()
	if r.memory != nil {
		r.names.close()
		r.records.close()
		r.memory.close()
	}
}

// receiver has two goroutines. plan answers the source's list and turns it into jobs; receive reads the stream, and
// carries out each job when its body arrives. receive never waits for plan, so the source can always write.
type receiver struct {
	*conn
	path      string
	memoryDir string
	entries   chan entry
	jobs      chan job
	folders   openFolders
	local     bool    // it is a pass of Local, which syncs nothing
	cloner    *cloner // nil: no file is cloned; only plan uses it

	greeted chan struct{} // closed when the following are set
	memory  *memory
	records *table[record] // for the next pass
	names   *table[bool]   // all that the source has listed
	top     *folder
	hasher  hasher
	last    bool   // see SendOptions.Last
	bootID  string // of the source

	syncer *syncer // only receive uses it

	mu     sync.Mutex
	stats  Stats
	total  Stats // what the pass is expected to come to
	live   int64 // for summary.Live
	report func(Stats)
}

// entry is a frame of the source's list.
type entry struct {
	name string // empty: the end of a folder
	inode
}

func (e entry) isFolderEnd() bool { return e.name == "" }

// count changes the statistics, and reports the progress.
func (r *receiver) count(change func(*Stats)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.stats)
	if r.report != nil {
		s := r.stats
		s.Size, s.Files = max(s.Size, r.total.Size), max(s.Files, r.total.Files)
		r.report(s)
	}
}

// alive reports that the pass goes on, although no number has changed. A move cancels a pass that reports nothing, as
// it otherwise would during a long sync or deletion.
func (r *receiver) alive() { r.count(func(*Stats) {}) }

// remember stores a record for the next pass.
func (r *receiver) remember(n inode, rec record) error {
	known, err := r.records.put(n.id(), rec)
	if !known { // A file is stored again for each of its hard links, but its hashes count once.
		r.mu.Lock()
		defer r.mu.Unlock()
		r.live += rec.Room * hashSize
	}
	return err
}

// greet reads the source's first frame, and opens what the pass needs.
func (r *receiver) greet() (err error) {
	hello, err := r.expect(kindHello)
	if err != nil {
		return err
	}
	r.last, r.bootID = hello.flag(), hello.text()
	if err := hello.err(); err != nil {
		return err
	}
	if r.memory, err = openMemory(r.memoryDir); err != nil {
		return err
	}
	r.total = r.memory.Last
	r.records = newTable[record](r.memory.scratch(), r.memory.Count)
	r.names = newTable[bool](r.memory.scratch(), int64(r.total.Files))
	if r.hasher, err = newHasher(r.memory.Key); err != nil {
		return err
	}
	if r.top, err = openTopToWrite(r.path); err != nil {
		return err
	}
	r.folders.add(r.top)
	r.syncer = &syncer{top: r.top, off: r.local, hurried: r.local && r.last}
	return nil
}

func (r *receiver) receive(ctx context.Context) error {
	if err := r.greet(); err != nil {
		return err
	}
	defer r.syncer.close()
	close(r.greeted)
	for {
		k, d, err := r.nextBody(ctx)
		if err != nil {
			return err
		}
		// plan queues a job before it requests the body, so the job of a valid frame is always there.
		var j job
		select {
		case j = <-r.jobs:
		default:
			return malformed("a frame of kind %d that wasn't asked for", k)
		}
		if err := r.carryOut(ctx, j, k, d); err != nil {
			return err
		}
		if j.dir == r.top && j.isFolderEnd() {
			return r.finish(ctx)
		}
	}
}

// nextBody returns the next frame that isn't part of the list, and hands those to plan.
func (r *receiver) nextBody(ctx context.Context) (kind, *decoder, error) {
	for ctx.Err() == nil {
		k, d, err := r.read()
		if err != nil {
			return 0, nil, err
		}
		switch k {
		case kindProgress:
			r.noteProgress(d)
		case kindEntry, kindLeave:
			if err := r.queueEntry(k, d); err != nil {
				return 0, nil, err
			}
		default:
			return k, d, nil
		}
	}
	return 0, nil, context.Cause(ctx)
}

func (r *receiver) noteProgress(d *decoder) {
	size, files := uint64(d.number()), uint64(d.number())
	r.count(func(*Stats) {
		if files > 0 { // Zeros only say that the source is busy.
			r.total = Stats{Size: size, Files: files}
		}
	})
}

// queueEntry hands a frame of the list to plan, without ever waiting for it.
func (r *receiver) queueEntry(k kind, d *decoder) error {
	var e entry
	if k == kindEntry {
		e = entry{name: d.text(), inode: d.inode()}
		if d.bad {
			return d.err()
		}
		if !isName(e.name) {
			return malformed("%.100q is not the name of a file", e.name)
		}
	}
	select {
	case r.entries <- e:
		return nil
	default:
		return malformed("the list is more than %d entries ahead", window)
	}
}

// finish syncs before it waits for the source's last frame, so that the sync overlaps the source's second walk.
func (r *receiver) finish(ctx context.Context) error {
	if err := keepingAlive(r.alive, r.syncer.sync); err != nil {
		return err
	}
	k, d, err := r.nextBody(ctx)
	if err != nil {
		return err
	}
	changed := d.upTo(maxFileSize)
	if k != kindFinish || d.bad {
		return malformed("a frame of kind %d after the last file", k)
	}
	r.count(func(s *Stats) {
		r.total = Stats{} // The last report has the real numbers, even if the estimate was higher.
		s.Changed = uint64(changed)
	})
	// A change to the target in the same tick as this pass's last write could leave its stamp as it is recorded.
	awaitTick()
	if err := r.memory.save(r.records, r.live, r.stats, !r.local); err != nil {
		return err
	}
	if err := r.write(kindDone, nil); err != nil {
		return err
	}
	return r.flush()
}
