// Legacy: the images of 0.1.0 (2a761d3) stay valid, although their source covers less. See DESIGN.md.

package build

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"orch/engine/api"
)

// formerSource returns the source that 0.1.0 gives the inputs, or "" if it would fail.
func (in *inputs) formerSource(ctx context.Context, s *scanner) string {
	files := []string{filepath.Join(in.context, ".dockerignore"), in.dockerfile + ".dockerignore"}
	if _, err := os.Stat(files[1]); err != nil {
		files = files[:1]
	}
	rules, err := readFilters(files...)
	if err != nil || len(in.spec.Contexts) > 0 {
		return ""
	}
	entries, err := s.list(ctx, nil, in.context, entry{}, rules)
	if err != nil {
		return ""
	}
	h := hashOf(in.spec)
	h.addRules(rules)
	h.add("dockerfile", s.files[in.dockerfile].content)
	for _, e := range entries {
		switch kind := e.mode.Type(); {
		case e.isParent:
			continue // 0.1.0 doesn't hash ignored folders
		case in.isKey(e):
			continue // 0.1.0 hashes keys, so an image that may have one isn't found
		case kind == fs.ModeDir:
			h.add("folder", e.path)
		case kind == fs.ModeSymlink:
			h.add("link", e.path, e.content)
		case kind.IsRegular():
			isExecutable := e.mode&0o100 != 0
			h.add("file", e.path, e.content, fmt.Sprint(isExecutable))
		default:
			h.add("special", e.path, kind.String())
		}
	}
	return "context:" + h.hex()
}

// withFormer puts the former source before others.
func (s stamp) withFormer(sources ...string) []string {
	if s.former == "" {
		return sources
	}
	return append([]string{s.former}, sources...)
}

// isFormer reports whether an image only has sources from 0.1.0.
func isFormer(image *api.Image) bool { return len(sourcesWith(sourcePrefix, image)) == 0 }

// ofAnyTool returns the source of an image whose tool is unknown. It changes with each of the views.
func (s stamp) ofAnyTool() string {
	all := s.sources()
	if len(all) == 1 {
		return all[0]
	}
	return sourcePrefix + digest(all...)
}

// adopt gives the images of 0.1.0 today's source, so that later changes are noticed on every machine.
func (j *job) adopt(ctx context.Context, images []*api.Image) {
	for _, image := range images {
		if j.inputs == nil || !isFormer(image) {
			continue
		}
		if _, err := j.store.Tag(ctx, image, []string{j.stamp.ofAnyTool()}); err != nil {
			fmt.Fprintf(j.Log, "Note: cannot record the file permissions of %s: %v\n", j.name, err)
		}
	}
}

// warnOfFormer says if an image of 0.1.0 may be outdated. The signs have harmless causes too, such as a new hard link
// or a pull, and an upgrade must not replace the tasks of an unchanged source. So the user decides.
func (j *job) warnOfFormer(ctx context.Context, images []*api.Image) {
	for _, image := range images {
		if j.inputs == nil || !isFormer(image) {
			continue
		}
		doubt := ""
		if hasNewAttributes(j.stamp.views[buildKit].entries, image.PushedAt.AsTime()) {
			doubt = "changed the permissions of its files"
		}
		for _, b := range j.bases(ctx, image.Platform) {
			if !b.isPulled() && b.createdAt().After(image.PushedAt.AsTime()) {
				doubt = "rebuilt its base image " + b.name
			}
		}
		if doubt != "" {
			fmt.Fprintf(j.Log, "Note: %s keeps its image from before the upgrade. If you have %s since it was built, "+
				"run `orch deploy --rebuild`.\n", j.name, doubt)
			return
		}
	}
}

// hasNewAttributes reports whether a file has changed since a time without being written, as by chmod: its ctime is
// later, and its mtime isn't. That is also true of every file in a later copy that has kept the mtimes. So it only
// counts if some other ctime shows that this working copy existed at that time.
func hasNewAttributes(entries []entry, since time.Time) bool {
	var existed, hasChanged bool
	for _, e := range entries {
		var info unix.Stat_t
		if unix.Lstat(e.file, &info) != nil {
			continue
		}
		switch {
		case info.Ctim.Nano() <= since.UnixNano():
			existed = true
		case info.Mtim.Nano() <= since.UnixNano():
			hasChanged = true
		}
	}
	return existed && hasChanged
}
