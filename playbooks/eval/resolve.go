package eval

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"orch/playbooks/packages"
)

// A module's id is its name in bundles, positions and errors: "dir/x.star" for a file
// below the root, "@name//dir/x.star" for a file in a package.

// splitID splits an id; pkg is "" for a file below the root.
func splitID(id string) (pkg, file string) {
	if rest, ok := strings.CutPrefix(id, "@"); ok {
		if pkg, file, ok := strings.Cut(rest, "//"); ok {
			return pkg, file
		}
	}
	return "", id
}

func joinID(pkg, file string) string {
	if pkg == "" {
		return file
	}
	return "@" + pkg + "//" + file
}

// cutStrategy splits "MODULE-ID:FUNCTION".
func cutStrategy(s string) (id, function string, ok bool) {
	id, function, _ = strings.CutLast(s, ":")
	if id == "" || function == "" {
		return "", "", false
	}
	return id, function, true
}

// resolveLoad returns the id of the module that load(ref) refers to in module from.
func resolveLoad(from, ref string) (string, error) {
	starts := func(prefix string) bool { return strings.HasPrefix(ref, prefix) }
	if !slices.ContainsFunc([]string{"./", "../", "//", "@"}, starts) {
		return "", fmt.Errorf(`cannot load %q: write "./x.star" (from this file), "//x.star" (from the root), `+
			`"@orch//x.star" (the library) or "@name//x.star" (a package)`, ref)
	}
	if !strings.HasSuffix(ref, ".star") {
		return "", fmt.Errorf("cannot load %q: the name of a module must end in .star", ref)
	}
	id, err := refer(from, ref)
	if err != nil {
		return "", fmt.Errorf("cannot load %q: %w", ref, err)
	}
	return id, nil
}

// refer returns the id of the file that ref refers to in module from. Only "@name//"
// refers to a file of another package.
func refer(from, ref string) (string, error) {
	pkg, file := splitID(from)
	switch {
	case strings.HasPrefix(ref, "@"):
		p, rest, ok := strings.Cut(ref[1:], "//")
		if !ok || !packages.ValidName(p) {
			return "", fmt.Errorf(`a package's files are written "@name//path"`)
		}
		pkg, file = p, rest
	case strings.HasPrefix(ref, "//"):
		file = ref[2:]
	case strings.HasPrefix(ref, "/"):
		return "", fmt.Errorf(`absolute paths are not part of a bundle; "//path" is a path from the root`)
	default:
		file = path.Join(path.Dir(file), ref)
	}
	if file == ".." || strings.HasPrefix(file, "../") {
		return "", fmt.Errorf("it is outside the root: the folder of orch.mod.star, or else of the playbook")
	}
	if !fs.ValidPath(file) || file == "." || strings.ContainsAny(file, "\\\x00:") {
		return "", fmt.Errorf("not a path to a file")
	}
	return joinID(pkg, file), nil
}
