package build

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"maps"
	"slices"

	"orch/engine/api"
)

// sourcePrefix starts the source of a view.
const sourcePrefix = "files:"

// A stamp identifies the inputs of a build at one moment.
type stamp struct {
	views  [toolCount]view // by tool; in most projects, they are the same
	former string          // the source as 0.1.0 computes it; empty: it can't
}

// A view is what one tool reads.
type view struct {
	// source is the hash of the Dockerfile, the target, the arguments, the ids of secrets, the ignore rules, and the
	// paths, contents, link targets and rights in the contexts. Changing its format rebuilds every image.
	source  string
	entries []entry // their times reveal a change that was undone during a build
	err     error   // the tool would read a file that is unreadable
}

// sources returns the distinct sources of the views.
func (s stamp) sources() (all []string) {
	for _, v := range s.views {
		if v.err == nil && !slices.Contains(all, v.source) {
			all = append(all, v.source)
		}
	}
	return all
}

// scan reads the inputs.
func (in *inputs) scan(ctx context.Context) (st stamp, err error) {
	s := newScanner()
	seen := map[string]view{} // by the ignore files that apply
	for t := range toolCount {
		var key string
		for _, f := range in.folders {
			key += in.ignoreFile(t, f) + "\x00"
		}
		v, ok := seen[key]
		if !ok {
			v.source, v.entries, v.err = in.view(ctx, s, t)
			seen[key] = v
		}
		st.views[t] = v
	}
	// One tool may ignore a file that is unreadable for another, so this only fails if no tool could build.
	if len(st.sources()) == 0 {
		return stamp{}, st.views[buildKit].err
	}
	st.former = in.formerSource(ctx, s)
	return st, ctx.Err()
}

// view returns the source of what a tool reads.
func (in *inputs) view(ctx context.Context, s *scanner, t tool) (string, []entry, error) {
	if err := in.keepReleasedSource(s); err != nil {
		return "", nil, err
	}
	dockerfile, err := s.read(in.dockerfile)
	if err != nil {
		return "", nil, err
	}
	h := hashOf(in.spec)
	all := []entry{dockerfile}
	h.add("dockerfile", dockerfile.content)
	for _, name := range slices.Sorted(maps.Keys(in.images)) {
		h.add("image", name, in.images[name])
	}
	for _, f := range in.folders {
		h.add("context", f.name)
		own, files, err := in.hashIgnoreFiles(h, s, t, f)
		if err != nil {
			return "", nil, err
		}
		all = append(all, files...)
		start := len(all)
		all, err = s.list(ctx, all, f.path, entry{}, own)
		if errors.Is(err, fs.ErrPermission) {
			return "", nil, fmt.Errorf("%w; if the image doesn't need it, add it to %s", err, in.fileToEdit(t, f))
		} else if err != nil {
			return "", nil, err
		}
		for _, e := range all[start:] {
			if !in.isKey(e) {
				h.add("entry", e.path, rights(e.mode).String(), e.content)
			}
		}
	}
	return sourcePrefix + h.hex(), all, nil
}

// hashIgnoreFiles adds the ignore files of a folder to a hash. It returns the rules that the tool applies, and the
// entries of all those files.
func (in *inputs) hashIgnoreFiles(h records, s *scanner, t tool, f folder) (own filters, files []entry, err error) {
	// The rules of other tools count too: one of those may have built the image while they shared a view.
	for i, file := range in.ignoreFiles(f) {
		rules, err := readFilters(file)
		if err != nil {
			return nil, nil, err
		}
		e, err := s.read(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, nil, err
		}
		isOwn := file == in.ignoreFile(t, f)
		files = append(files, e)
		if isOwn {
			own = rules
		}
		h.add("ignore", fmt.Sprint(i, isOwn))
		h.addRules(rules)
	}
	return own, files, nil
}

// rights returns a mode without what differs between clones: the rights to write, which the umasks 022 and 002 set
// differently, and the bits that a folder inherits.
func rights(mode fs.FileMode) fs.FileMode {
	if mode.IsDir() {
		mode &^= fs.ModeSetuid | fs.ModeSetgid
	}
	return mode &^ 0o222
}

// records is the hash of a list of records.
type records struct{ hash.Hash }

// hashOf starts a hash with the arguments of a build.
func hashOf(b *api.BuildSpec) records {
	h := records{sha256.New()}
	h.add("target", b.Target)
	for _, name := range slices.Sorted(maps.Keys(b.Args)) {
		h.add("arg", name, b.Args[name])
	}
	for _, secret := range b.Secrets {
		h.add("secret", secret.Id)
	}
	return h
}

// add hashes a record. Each field carries its length, so no two lists of records are alike.
func (h records) add(fields ...string) {
	for _, field := range fields {
		fmt.Fprintf(h, "%d:%s", len(field), field)
	}
	fmt.Fprintln(h)
}

func (h records) addRules(all filters) {
	for _, f := range all {
		h.add("rules")
		for _, p := range f.rules.Patterns() {
			h.add("rule", p.String(), fmt.Sprint(p.Exclusion()))
		}
	}
}

func (h records) hex() string { return fmt.Sprintf("%x", h.Sum(nil)) }

// digest returns the hash of one record, as 32 hex digits.
func digest(fields ...string) string {
	h := records{sha256.New()}
	h.add(fields...)
	return h.hex()[:32]
}
