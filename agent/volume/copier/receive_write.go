package copier

import (
	"context"
	"os"

	"golang.org/x/sys/unix"
)

// carryOut does a job. k and d are the first frame of its body.
func (r *receiver) carryOut(ctx context.Context, j job, k kind, d *decoder) error {
	isHardLink := j.linkTo != ""
	switch {
	case k == kindNone && isHardLink:
		return r.link(ctx, j)
	case k == kindNone:
		return r.skipVanished(ctx, j)
	case j.isRegular() && !isHardLink:
		return r.writeFile(ctx, j, k, d)
	}
	end, err := decodeEnd(j, k, d)
	if err != nil {
		return err
	}
	if j.isFolderEnd() {
		return r.leave(ctx, j, end.attrs)
	}
	return r.writeSpecial(ctx, j, end.attrs)
}

// skipVanished ends the job for an entry that was deleted on the source after it was listed.
func (r *receiver) skipVanished(ctx context.Context, j job) error {
	if r.last {
		return malformed("%q is missing from the last pass", j.dir.relPath(j.name))
	}
	if j.isFolderEnd() {
		r.closeFolder(j.dir)
		return nil
	}
	r.count(func(s *Stats) { s.Done += uint64(j.used) })
	if j.hasLinks() { // Later names of the same file must not be linked to what the target has under this one.
		return j.dir.remove(ctx, j.name)
	}
	return nil
}

// bodyEnd is the frame that ends a body.
type bodyEnd struct {
	settled bool  // the next pass may trust the stamp that was listed
	size    int64 // less than was listed if the file shrank while it was read
	attrs   attrs
}

func decodeEnd(j job, k kind, d *decoder) (bodyEnd, error) {
	if k != kindAttrs || j.linkTo != "" {
		return bodyEnd{}, malformed("a frame of kind %d for %q", k, j.dir.relPath(j.name))
	}
	end := bodyEnd{settled: d.flag(), size: d.upTo(j.size), attrs: d.attrs()}
	listedKind := j.kind()
	if j.isFolderEnd() {
		listedKind = unix.S_IFDIR
	}
	if end.attrs.kind() != listedKind {
		d.bad = true
	}
	return end, d.err()
}

// leave deletes what the source hasn't listed in a folder, and then sets its attributes.
func (r *receiver) leave(ctx context.Context, j job, a attrs) error {
	defer r.closeFolder(j.dir)
	if !j.isNew {
		err := j.dir.each(ctx, func(name string) error {
			if _, listed, err := r.names.get(nameKey(j.dir, name)); listed || err != nil {
				return err
			}
			j.dir.changed = true
			r.alive()
			return j.dir.remove(ctx, name)
		})
		if err != nil {
			return err
		}
	}
	changed, err := j.dir.self().apply(a)
	if err != nil {
		return failure("set the attributes of", j.dir.path(""), err)
	}
	// After an interrupted pass, a folder that needs no change may not be on disk yet.
	isModified := changed || j.isNew || j.dir.changed
	if isModified || !r.memory.synced {
		return r.syncer.addFolder(j.dir)
	}
	return nil
}

// closeFolder leaves the top folder open for the syncer.
func (r *receiver) closeFolder(d *folder) {
	if d != r.top {
		r.folders.close(d)
	}
}

func (r *receiver) link(ctx context.Context, j job) error {
	path := j.dir.path(j.name)
	first, err := r.top.root.Lstat(j.linkTo)
	if isGone(err) && !r.last { // The first name has vanished on the source. A later pass copies this one.
		return nil
	} else if err != nil {
		return failure("link", path, err)
	}
	if have, err := j.dir.root.Lstat(j.name); err == nil && os.SameFile(first, have) {
		return nil
	}
	if err := j.dir.remove(ctx, j.name); err != nil {
		return err
	}
	j.dir.changed = true
	if err := r.top.root.Link(j.linkTo, j.dir.relPath(j.name)); err != nil {
		return failure("link", path, err)
	}
	// The new name has changed the file's stamp.
	n, err := j.dir.at(j.name).stat()
	if err != nil {
		return failure("link", path, err)
	}
	rec, ok, err := r.records.get(n.id())
	if !ok || err != nil {
		return err
	}
	rec.Target = n.stamp()
	return r.remember(n, rec)
}

// writeSpecial makes an entry that has no content equal to the source's.
func (r *receiver) writeSpecial(ctx context.Context, j job, a attrs) error {
	path, object := j.dir.path(j.name), j.dir.at(j.name)
	have, err := object.attrs()
	if err != nil && !isGone(err) {
		return failure("read", path, err)
	}
	isSame := have.kind() == a.kind() && have.link == a.link && have.rdev == a.rdev
	// An entry with hard links is replaced, because changing its attributes would affect its other names.
	isNew := isGone(err) || !isSame || have.hasLinks()
	if isNew {
		if err := j.dir.remove(ctx, j.name); err != nil {
			return err
		}
		if err := j.dir.createSpecial(j.name, a); err != nil {
			return failure("create", path, err)
		}
	}
	changed, err := object.apply(a)
	if isNew || changed || !r.memory.synced { // Such a file can't be opened to sync it.
		r.syncer.whole = true
		j.dir.changed = true
	}
	return failure("set the attributes of", path, err)
}
