package packages

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/internal/lazyregexp"
	"orch/internal/textfile"
)

// Sums is the content of orch.sum. A line pins a file by its SHA-256 ("@acme//web.star 9f86…") or a package as a whole
// ("acme 1.4.0 h1:…").
type Sums struct {
	Files    map[string]string // SHA-256 in hex, by "@NAME//PATH"
	Packages map[string]Pin    // by name; packages that are kept by hand have none
}

// Pin is a selected version of a package and the Hash of its content.
type Pin struct {
	Version string // "" for folders
	Hash    string
}

// noVersion stands for the version of folders.
const noVersion = "-"

// spacedFilePin matches the line of a file even if its path contains spaces.
var spacedFilePin = lazyregexp.New(`^(@.+) ([0-9a-f]{64})$`)

// ParseSums reads an orch.sum.
func ParseSums(text []byte) (*Sums, error) {
	text, err := textfile.Lenient(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", SumsName, err)
	}
	s := &Sums{Files: map[string]string{}, Packages: map[string]Pin{}}
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		filePin := spacedFilePin.FindStringSubmatch(strings.TrimSpace(line))
		switch {
		case len(words) == 2 && strings.HasPrefix(words[0], "@"):
			s.Files[words[0]] = words[1]
		case filePin != nil:
			s.Files[filePin[1]] = filePin[2]
		case len(words) == 3 && ValidName(words[0]) && strings.HasPrefix(words[2], "h1:"):
			s.Packages[words[0]] = Pin{strings.TrimPrefix(words[1], noVersion), words[2]}
		default:
			return nil, fmt.Errorf("%s:%d: %.60q pins nothing: remove the line, or the file, and run `orch mod tidy`",
				SumsName, number, strings.TrimSpace(line))
		}
	}
	return s, nil
}

// Format returns the sums as text: packages first, both sorted.
func (s *Sums) Format() []byte {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(s.Packages)) {
		p := s.Packages[name]
		fmt.Fprintln(&b, name, cmp.Or(p.Version, noVersion), p.Hash)
	}
	for _, id := range slices.Sorted(maps.Keys(s.Files)) {
		fmt.Fprintln(&b, id, s.Files[id])
	}
	return []byte(b.String())
}

// Versions returns the selected versions by package.
func (s *Sums) Versions() map[string]string {
	all := map[string]string{}
	for name, p := range s.Packages {
		all[name] = p.Version
	}
	return all
}

// Satisfy returns an error if the pinned version of a package is older than the one that r needs.
func (s *Sums) Satisfy(r Requirement) error {
	if pin, ok := s.Packages[r.Name]; r.Source != "" && (!ok || Compare(r.Version, pin.Version) > 0) {
		return StaleError{FileName, r, pin.Version}
	}
	return nil
}

// FileID returns the name of a package's file in orch.sum.
func FileID(name, path string) string { return "@" + name + "//" + path }

// FileHash returns the SHA-256 of a file in hex.
func FileHash(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

// Add pins the files of a package.
func (s *Sums) Add(name string, c Content) {
	for path, b := range c {
		s.Files[FileID(name, path)] = FileHash(b)
	}
}

// Copy takes the pins of a package's files from older sums. It reports whether there are any.
func (s *Sums) Copy(name string, from *Sums) bool {
	found := false
	for id, sum := range from.Files {
		if strings.HasPrefix(id, FileID(name, "")) {
			s.Files[id], found = sum, true
		}
	}
	return found
}

// Check returns an error that names the files of a package whose content isn't what the sums pin.
func (s *Sums) Check(name string, c Content) error {
	var wrong []string
	for path, b := range c {
		switch want, ok := s.Files[FileID(name, path)]; {
		case !ok:
			wrong = append(wrong, path+" isn't pinned")
		case want != FileHash(b):
			wrong = append(wrong, fmt.Sprintf("%s was changed: %s pins %.12s, but it has %.12s",
				path, SumsName, want, FileHash(b)))
		}
	}
	for id := range s.Files {
		if path, ok := strings.CutPrefix(id, FileID(name, "")); ok && c[path] == nil {
			wrong = append(wrong, path+" is missing")
		}
	}
	slices.Sort(wrong)
	if len(wrong) > 5 {
		wrong = append(wrong[:5], fmt.Sprintf("and %d more", len(wrong)-5))
	}
	if len(wrong) == 0 {
		return nil
	}
	return fmt.Errorf("vendor/%s: %s", name, strings.Join(wrong, "; "))
}

// TamperedError reports that a version of a package has another content than the one that orch.sum pins.
type TamperedError struct {
	Package Requirement
	Want    string
	Got     string
}

func (e TamperedError) Error() string {
	return fmt.Sprintf(`%s has changed since it was pinned:
  %s pins  %s
  its source has  %s
Its tag was moved, or somebody changed it on the way. Ask its author which one is
right. To accept the new content, remove the line %q from
%s and run `+"`orch mod vendor`", e.Package, SumsName, e.Want, e.Got, e.Package.String()+" …", SumsName)
}
