package projectfolder

import (
	"bytes"
	"maps"
	"path"
	"slices"
	"strings"

	"orch/agent/runtime/volumefiles"
	"orch/engine/api"
)

// file is a file or a symbolic link, in the project or in the volume. The zero value is a missing one.
type file struct {
	volumefiles.File
	Content []byte // of a link: its target
	IsLink  bool
}

// These stand in for a digest where a path has no content to compare.
const (
	missing    = ""
	unreadable = "unknown" // also a socket or a device, or a file that is larger than any of a project
	blocked    = "blocked" // the path is a folder, or a file is in the place of one of its folders
)

// isBinary uses Git's test, so text in a legacy encoding counts as text. A file that wasn't read may be a database.
func (f file) isBinary() bool { return f.Digest == unreadable || bytes.IndexByte(f.Content, 0) >= 0 }

// mentions reports whether the content has the name of another file. In an import, that may lack its extension.
func (f file) mentions(other string) bool {
	name := path.Base(other)
	module := strings.TrimSuffix(name, path.Ext(name))
	isSeparator := func(r rune) bool { return strings.ContainsRune(" \t\r\n\"'/=:;,<>()[]", r) }
	namesModule := func(word string) bool { return word == module || strings.HasSuffix(word, "."+module) }
	for line := range strings.Lines(string(f.Content)) {
		words := strings.FieldsFunc(line, isSeparator)
		if slices.Contains(words, name) {
			return true
		}
		isImport := slices.Contains(words, "import") || slices.Contains(words, "require")
		if isImport && slices.ContainsFunc(words, namesModule) {
			return true
		}
	}
	return false
}

// declaredFiles returns the files and links of a volume's spec, by their paths.
func declaredFiles(v *api.VolumeSpec) map[string]file {
	files := map[string]file{}
	for _, ref := range v.Files {
		if !ref.IsFolder {
			version := volumefiles.File{Digest: ref.Digest, Mode: ref.Mode}
			files[ref.Path] = file{File: version, Content: ref.Content, IsLink: ref.IsLink}
		}
	}
	return files
}

// declaredFolders returns the folders that a spec lists, because they are empty or have unusual permissions.
func declaredFolders(v *api.VolumeSpec) (folders []*api.FileRef) {
	for _, ref := range v.Files {
		if ref.IsFolder {
			folders = append(folders, ref)
		}
	}
	return folders
}

// releasedDigests returns the digests that each path has in the stack's releases, which may include missing.
func releasedDigests(v *api.VolumeSpec) map[string][]string {
	digests := map[string][]string{}
	for _, ref := range v.FileVersions {
		digests[ref.Path] = append(digests[ref.Path], ref.Digest)
	}
	return digests
}

func isBelow(name, folder string) bool { return strings.HasPrefix(name, folder+"/") }

func sortedPaths[T any](byPath map[string]T) []string { return slices.Sorted(maps.Keys(byPath)) }
