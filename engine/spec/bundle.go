package spec

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// LibraryPrefix starts the paths in orch's library.
const LibraryPrefix = "@orch//"

// IsLibrary reports whether a file of a bundle, the context of a build, or a function given as FILE:FUNCTION belongs to
// orch's library.
func IsLibrary(id string) bool { return strings.HasPrefix(id, LibraryPrefix) }

// PlaybookHash identifies the files of a bundle that its author controls. Unlike the bundle's own hash, it leaves out
// the library, so it is the same whichever version of orch has bundled the playbook. b may be nil.
func PlaybookHash(b *api.Bundle) string {
	own := slices.DeleteFunc(slices.Clone(b.GetFiles()), func(f *api.BundleFile) bool { return IsLibrary(f.Path) })
	slices.SortFunc(own, func(a, b *api.BundleFile) int { return strings.Compare(a.Path, b.Path) })
	return Hash(&api.Bundle{Root: b.GetRoot(), Files: own})
}

// ScriptFolder returns the folder of a config that the library declares as one of its scripts, or "".
func ScriptFolder(config, origin string) string {
	folder, _, isInFolder := strings.Cut(config, "/")
	// An origin may list several places, from the playbook's call down to the one that declares the config.
	lastPlace := origin[strings.LastIndexByte(origin, ' ')+1:]
	if !isInFolder || !IsLibrary(lastPlace) {
		return ""
	}
	return folder
}
