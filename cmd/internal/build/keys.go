package build

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
)

// SecretFiles returns the real paths of the regular files that a stack declares as secrets, of its tasks or its builds.
// It leaves out those that this machine lacks. dir is the folder of the root playbook. inProjects are the files of
// the secrets in Compose projects, which the stack names relative to their project.
func SecretFiles(stack *api.StackSpec, dir string, inProjects ...string) (files []string) {
	dir, _ = filepath.Abs(dir) // without a current folder, no relative path is found
	declared := slices.Clone(inProjects)
	for _, secret := range stack.Secrets {
		declared = append(declared, secret.GetSource().GetFile())
	}
	in := &inputs{dir: dir}
	for _, b := range spec.Builds(stack) {
		for _, secret := range b.Spec.Secrets {
			declared = append(declared, secret.File)
		}
		for _, ssh := range b.Spec.Ssh {
			_, key := in.sshFile(ssh)
			declared = append(declared, key)
		}
	}
	for _, file := range declared {
		if file == "" {
			continue // the value comes from a variable, a command or an agent
		}
		path, _ := realPath(resolve(dir, file)) // after an error, Stat fails too
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			files = append(files, path)
		}
	}
	return files
}

// isKey reports whether no build may read an entry, whatever the ignore files say.
func (in *inputs) isKey(e entry) bool {
	return e.isOwnKey || slices.Contains(in.secretFiles, e.file)
}

// isListedIn reports whether an entry was found by listing a context.
func (e entry) isListedIn(f folder) bool {
	return e.path != "" && filepath.Join(f.path, e.path) == e.file
}

// withoutKeys returns inputs in which each context that has keys is replaced by a copy without them. entries are those
// of the tool's view. The caller has to call remove, unless there is an error.
func (in *inputs) withoutKeys(t tool, entries []entry, log io.Writer) (_ *inputs, remove func(), _ error) {
	if !slices.ContainsFunc(entries, in.isKey) {
		return in, func() {}, nil
	}
	spool, err := spoolDir()
	if err != nil {
		return nil, nil, err
	}
	work, err := os.MkdirTemp(spool, "context-") // after a crash, it expires like the records of aliases
	if err != nil {
		return nil, nil, err
	}
	remove = func() { _ = os.RemoveAll(work) }
	out := *in
	out.folders = slices.Clone(in.folders)
	for i, f := range in.folders {
		hasKeys := false
		for _, e := range entries {
			if in.isKey(e) && e.isListedIn(f) {
				hasKeys = true
				fmt.Fprintf(log, "Leaving out %s, which holds a key or a secret.\n", e.path)
			}
		}
		if !hasKeys {
			continue
		}
		to := filepath.Join(work, fmt.Sprint(i))
		if err := in.copyContext(f, to, entries); err != nil {
			remove()
			return nil, nil, fmt.Errorf("cannot copy its context without the keys: %w; %s", err, spoolHint)
		}
		if f.name != "" {
			out.folders[i].path = to
		} else {
			out.context = to // folders[0] stays, as it only leads to the ignore file
		}
	}
	// For a Dockerfile outside the context, the legacy builder adds a random line to .dockerignore, which defeats its
	// cache for `COPY .`.
	if path, isInside := below(in.context, in.dockerfile); isInside && t == legacyBuilder {
		if _, err := os.Stat(filepath.Join(out.context, path)); err == nil {
			out.dockerfile = filepath.Join(out.context, path)
		}
	}
	return &out, remove, nil
}

// copyContext creates a folder with the entries of a context, except for keys.
func (in *inputs) copyContext(f folder, to string, entries []entry) error {
	root, err := os.Stat(f.path)
	if err != nil {
		return err
	}
	if err := copyEntry(entry{mode: root.Mode()}, to); err != nil {
		return err
	}
	for _, e := range entries {
		if e.isListedIn(f) && !in.isKey(e) {
			if err := copyEntry(e, filepath.Join(to, e.path)); err != nil {
				return err
			}
		}
	}
	// Tools read the Dockerfile and the ignore files even if they are ignored. Those are the entries without a path.
	for _, e := range entries {
		isAtTop := filepath.Dir(e.file) == f.path
		target := filepath.Join(to, filepath.Base(e.file))
		if e.path == "" && isAtTop && !exists(target) {
			if err := copyFile(e, target); err != nil {
				return err
			}
		}
	}
	return nil
}

func copyEntry(e entry, to string) error {
	switch e.mode.Type() {
	case fs.ModeDir:
		return cmp.Or(os.Mkdir(to, 0o700), os.Chmod(to, e.mode|0o700)) // its owner has to fill and remove it
	case fs.ModeSymlink:
		return os.Symlink(e.content, to)
	}
	err := os.Link(e.file, to)
	if err != nil && e.mode.IsRegular() { // it is on another file system, or belongs to another user
		return copyFile(e, to)
	}
	return err
}

// copyFile copies a file with its time, by which BuildKit knows that it needn't be sent again.
func copyFile(e entry, to string) error {
	source, err := os.Open(e.file)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Chmod(e.mode), target.Close(), os.Chtimes(to, time.Time{}, time.Unix(0, e.modified)))
}
