// Package version identifies a build of orch: its release, which is in the source, and its commit, which Go records.
package version

import (
	"bytes"
	"debug/buildinfo"
	"runtime/debug"
)

// Release is the version of this source. CONTRIBUTING.md says when to raise it.
const Release = "0.3.0"

// mark puts the release into the binary's file, where another orch can find it without running the binary, which may
// be for another platform. Later versions look for this text, so it never changes.
var mark = "\x00orch release\x00" + Release + "\x00"

// Build is a build of orch. The builds of one source for different platforms are equal.
type Build struct {
	Release  string // "": it is from before 0.1.0, or not orch
	Commit   string // "": it was not built in a Git checkout
	Modified bool   // the checkout differed from the commit
}

// Current returns the build of this program.
func Current() Build {
	info, _ := debug.ReadBuildInfo()
	return newBuild([]byte(mark), info)
}

// Of returns the build of a binary for any platform, given its content.
func Of(binary []byte) Build {
	info, _ := buildinfo.Read(bytes.NewReader(binary)) // without it, the commit is unknown
	return newBuild(binary, info)
}

func newBuild(marked []byte, info *debug.BuildInfo) (b Build) {
	// The prefix is cut from the mark, because a second literal would be in the binary too, and might be found first.
	prefix := mark[:len(mark)-len(Release)-1]
	_, rest, _ := bytes.Cut(marked, []byte(prefix))
	if release, _, ok := bytes.Cut(rest, []byte{0}); ok {
		b.Release = string(release)
	}
	if info == nil {
		return b
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Commit = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

// String returns a semantic version with the commit as its build metadata, such as "0.1.0+5521930.modified". Nodes
// report it, so that two builds of one release can be told apart.
func (b Build) String() string {
	text := b.Commit[:min(len(b.Commit), 7)]
	if b.Modified {
		text += ".modified"
	}
	if b.Release != "" && text != "" {
		return b.Release + "+" + text
	}
	return b.Release + text
}
