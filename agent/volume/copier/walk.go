package copier

import (
	"context"
	"sync"
)

// walker visits a tree depth first, while others may change it.
type walker struct {
	entry func(d *folder, name string, n inode) error // each entry but folders
	enter func(d *folder, name string, n inode) error // d is the subfolder itself
	// leave is called after the entries of a subfolder, and may be nil. If it is set, the caller has to close each
	// folder that enter gets: a pass still reads the files of a folder after its walk has left it.
	leave func(d *folder) error
	gone  func(path string) error // an entry vanished after it was listed; may be nil
}

// walk visits what is below d.
func (w *walker) walk(ctx context.Context, d *folder) error {
	return d.each(ctx, func(name string) error { return w.visit(ctx, d, name) })
}

func (w *walker) visit(ctx context.Context, d *folder, name string) error {
	n, err := d.at(name).stat()
	if err != nil {
		return w.skipIfGone(d.path(name), err)
	}
	if !n.isDir() {
		return w.entry(d, name, n)
	}
	sub, err := d.enter(name, n)
	if err != nil {
		return w.skipIfGone(d.path(name), err)
	}
	if w.leave == nil {
		defer sub.close()
	}
	if err := w.enter(sub, name, n); err != nil {
		return err
	}
	if err := w.walk(ctx, sub); err != nil {
		return err
	}
	if w.leave == nil {
		return nil
	}
	return w.leave(sub)
}

// skipIfGone handles an entry that can't be read. Unless it has vanished, that ends the walk.
func (w *walker) skipIfGone(path string, err error) error {
	if !isGone(err) {
		return failure("read", path, err)
	}
	if w.gone == nil {
		return nil
	}
	return w.gone(path)
}

// openFolders are the folders that one goroutine has opened for another, so that a failed pass can close them.
type openFolders struct{ set sync.Map }

func (o *openFolders) add(d *folder) { o.set.Store(d, nil) }

func (o *openFolders) close(d *folder) {
	o.set.Delete(d)
	d.close()
}

func (o *openFolders) closeAll() {
	for d := range o.set.Range {
		o.close(d.(*folder))
	}
}
