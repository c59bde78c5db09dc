package copier

import (
	"context"
)

// maxHashSpan is the most bytes of a file that one frame of hashes covers.
const maxHashSpan = 4096 * blockSize

// job is what is to be done with the next body.
type job struct {
	dir *folder
	entry
	isNew  bool   // the file doesn't exist yet; at the end of a folder: this pass created it
	linkTo string // the entry is another name of this earlier one
	have   inode  // the target's regular file, unless it is new
	record record // for the next pass; the stamps are added once the file is written
}

// planner answers the source's list. It only touches names that no earlier job concerns.
type planner struct {
	*receiver
	path    []job // for each open folder, the job to queue at its end; the innermost is last
	ignored int   // depth within a folder that was listed twice
	first   firstNames
	stamps  stampChecker
	buf     []byte
}

func (r *receiver) plan(ctx context.Context) error {
	select {
	case <-r.greeted:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	p := &planner{
		receiver: r, path: []job{{dir: r.top}}, first: newFirstNames(r.memory.scratch()), stamps: stampChecker{},
		buf: make([]byte, chunkSize),
	}
	defer p.first.close()
	err := r.write(kindHello, encoder{}.text(protocol).text(string(r.memory.Key[:])))
	for count := 1; err == nil && len(p.path) > 0; count++ {
		if len(r.entries) == 0 || count%entriesPerFlush == 0 {
			if err := r.flush(); err != nil {
				return err
			}
		}
		select {
		case e := <-r.entries:
			err = p.answer(ctx, e)
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	if err != nil {
		return err
	}
	return r.flush()
}

// answer plans one frame of the list, and tells the source whether to send its body.
func (p *planner) answer(ctx context.Context, e entry) error {
	if p.ignored > 0 {
		return p.skipDuplicate(e)
	}
	parent := p.path[len(p.path)-1]
	if e.isFolderEnd() { // Its body has the folder's attributes.
		p.path = p.path[:len(p.path)-1]
		return p.request(parent, kindWant)
	}
	// A name that is deleted and created again during the walk may be listed twice. The first one counts.
	isDuplicate, err := p.names.put(nameKey(parent.dir, e.name), true)
	if err != nil {
		return err
	}
	if isDuplicate {
		return p.skipDuplicate(e)
	}
	// All entries of a new folder are new too, which saves looking them up.
	return p.planEntry(ctx, job{dir: parent.dir, entry: e, isNew: parent.isNew})
}

// skipDuplicate skips an entry that was listed twice, or is inside a folder that was.
func (p *planner) skipDuplicate(e entry) error {
	if e.isFolderEnd() {
		p.ignored--
	} else if e.isDir() {
		p.ignored++
	}
	return p.write(kindSkip, nil)
}

func (p *planner) planEntry(ctx context.Context, j job) (err error) {
	j.linkTo, err = p.first.get(j.inode)
	if err != nil {
		return err
	}
	if j.linkTo != "" { // The link has to wait until the body of the file's first name is written.
		p.count(func(s *Stats) { s.Files++ })
		return p.request(j, kindTurn)
	}
	if j.hasLinks() {
		if err := p.first.put(j.inode, j.dir.relPath(j.name)); err != nil {
			return err
		}
	}
	p.count(func(s *Stats) {
		s.Files++
		s.Size += uint64(j.used)
	})
	if !j.isDir() && !j.isRegular() { // Symbolic links and special files are compared when their attributes arrive.
		return p.request(j, kindWant)
	}
	if !j.isNew {
		if err := j.prepareTarget(ctx); err != nil {
			return err
		}
	}
	if j.isDir() {
		return failure("write to", j.dir.path(j.name), p.enter(j))
	}
	return p.planFile(ctx, j)
}

// prepareTarget looks up what the target has under the job's name, and deletes it if it is of another type.
func (j *job) prepareTarget(ctx context.Context) (err error) {
	j.have, err = j.dir.at(j.name).stat()
	switch {
	case isGone(err):
		j.isNew = true
	case err != nil:
		return failure("read", j.dir.path(j.name), err)
	case j.have.kind() != j.kind():
		j.isNew = true
		return j.dir.remove(ctx, j.name)
	}
	return nil
}

func nameKey(d *folder, name string) digest { return digestOf(d.rel + "/" + name) }

// queue must precede the frames that make the source send the job's body.
func (p *planner) queue(j job) error {
	select {
	case p.jobs <- j:
		return nil
	default:
		return malformed("the list is more than %d entries ahead", window)
	}
}

func (p *planner) request(j job, answer kind) error {
	if err := p.queue(j); err != nil {
		return err
	}
	return p.write(answer, nil)
}

// enter creates or opens a subfolder. It needs no body yet: its attributes arrive after its entries, whose creation
// would change them.
func (p *planner) enter(j job) (err error) {
	if j.isNew {
		if err := j.dir.root.Mkdir(j.name, 0o700); err != nil {
			return err
		}
		if j.have, err = j.dir.at(j.name).stat(); err != nil {
			return err
		}
	}
	sub, err := j.dir.enterToWrite(j.name, j.have)
	if err != nil {
		return err
	}
	p.folders.add(sub)
	p.path = append(p.path, job{dir: sub, isNew: j.isNew})
	return p.write(kindSkip, nil)
}
