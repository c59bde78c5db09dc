package packages

import (
	"fmt"
	"net/url"
	"path"
	"strings"

	"orch/internal/lazyregexp"
)

// Kind is how the packages of a source are fetched.
type Kind int

// The kinds of sources.
const (
	ByHand  Kind = iota // no source: somebody keeps the folder in vendor/
	Git                 // a repository whose tags are v and the version
	OCI                 // a repository of a container registry whose tags are the versions
	Archive             // a tar file for each version
	Folder              // a folder of this machine, without versions
)

// Placeholder stands for the version in the address of an archive.
const Placeholder = "{version}"

var (
	archiveName = lazyregexp.New(`\.(tar|tar\.gz|tgz)$`)
	scpAddress  = lazyregexp.New(`^\w[\w.-]*@\w[\w.-]*:[^-].*$`)
	hostAndPath = lazyregexp.New(`^[\w-]+(\.[\w-]+)+/`)
)

// KindOf returns the kind of a source, or an error if it isn't one.
func KindOf(source string) (Kind, error) {
	if strings.ContainsFunc(source, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return 0, fmt.Errorf("%q is not a source: it has a control character", source)
	}
	scheme, _, hasScheme := strings.Cut(source, "://")
	switch {
	case source == "":
		return ByHand, nil
	case isLocalPath(source):
		return Folder, nil
	case !hasScheme && scpAddress.MatchString(source):
		return Git, nil
	case !hasScheme:
		hint := `write a git repository ("https://…", "ssh://…"), a registry ("oci://…"), an archive ` +
			`("https://…-{version}.tar.gz") or a folder ("../…")`
		if hostAndPath.MatchString(source) {
			hint = fmt.Sprintf("did you mean %q?", "https://"+source)
		}
		return 0, fmt.Errorf("%q is not a source: %s", source, hint)
	}
	return kindOfURL(source, scheme)
}

// isLocalPath reports whether a source is an absolute path, or one that starts at . or at its parent.
func isLocalPath(source string) bool {
	first, _, _ := strings.Cut(source, "/")
	return path.IsAbs(source) || first == "." || first == ".."
}

func kindOfURL(source, scheme string) (Kind, error) {
	u, err := url.Parse(source)
	if err != nil || (u.Host == "" && scheme != "file") {
		return 0, fmt.Errorf("%q is not a source: it has no host", source)
	}
	if _, has := u.User.Password(); has {
		return 0, fmt.Errorf("the source %s has a password: leave it to git's credential helpers or `docker login`",
			u.Redacted())
	}
	web := scheme == "https" || scheme == "http"
	switch {
	case web && strings.HasSuffix(u.Path, ".zip"):
		return 0, fmt.Errorf("%q is a zip file: packages are .tar.gz files", source)
	case scheme == "oci":
		return OCI, nil
	case web && archiveName.MatchString(u.Path):
		if !strings.Contains(source, Placeholder) {
			return 0, fmt.Errorf("the archive %q is the same for all versions: write %s for the version",
				source, Placeholder)
		}
		return Archive, nil
	case web, scheme == "ssh", scheme == "git", scheme == "file":
		return Git, nil
	}
	return 0, fmt.Errorf("%q is not a source: %s:// isn't one of https, http, ssh, git, file, oci", source, scheme)
}

// kindOf returns the kind of a source that has been checked.
func kindOf(source string) Kind {
	k, _ := KindOf(source) // checked by Parse
	return k
}

// sameSource reports whether two sources are the same but for how they end.
func sameSource(a, b string) bool {
	plain := func(s string) string { return strings.TrimSuffix(strings.TrimSuffix(s, "/"), ".git") }
	return plain(a) == plain(b)
}

// within returns a package's folder source as a path from the root, as folders are written relative to the package
// that names them.
func within(parent, source string) string {
	if path.IsAbs(source) {
		return source
	}
	joined := path.Join(parent, source)
	if !strings.HasPrefix(joined, "../") && joined != ".." && !path.IsAbs(joined) {
		joined = "./" + joined
	}
	return joined
}

// Mirror replaces the start of sources.
type Mirror struct{ From, To string }

// ParseMirrors reads mirrors written as FROM=TO, separated by commas or spaces.
func ParseMirrors(text string) ([]Mirror, error) {
	var all []Mirror
	for _, one := range strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' }) {
		from, to, ok := strings.Cut(one, "=")
		if !ok || from == "" || to == "" {
			return nil, fmt.Errorf("%q is not a mirror: write FROM=TO, the starts of two addresses, "+
				"such as https://github.com/=https://git.example.com/github/", one)
		}
		all = append(all, Mirror{from, to})
	}
	return all, nil
}

// Mirrored returns the address to fetch a source from. The longest start that matches counts.
func Mirrored(source string, mirrors []Mirror) string {
	best := Mirror{}
	for _, m := range mirrors {
		if strings.HasPrefix(source, m.From) && len(m.From) > len(best.From) {
			best = m
		}
	}
	return best.To + strings.TrimPrefix(source, best.From)
}
