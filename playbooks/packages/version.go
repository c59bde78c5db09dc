package packages

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"orch/internal/lazyregexp"
	"orch/internal/spelling"
)

// CheckVersion returns an error unless v is a complete semantic version, such as 1.4.0 or 2.0.0-rc.1.
func CheckVersion(v string) error {
	if v != "" && semver.Canonical("v"+v) == "v"+v {
		return nil
	}
	if trimmed := strings.TrimPrefix(v, "v"); trimmed != v && CheckVersion(trimmed) == nil {
		return fmt.Errorf("%q is not a version: write %q", v, trimmed)
	}
	return fmt.Errorf("%q is not a version: write three numbers, such as 1.4.0", v)
}

// Compare compares two versions. "" is older than all others.
func Compare(a, b string) int { return semver.Compare("v"+a, "v"+b) }

// Latest returns the newest of the versions that isn't a prerelease, or else the newest prerelease, or "".
func Latest(versions []string) string {
	released := slices.DeleteFunc(slices.Clone(versions), func(v string) bool { return semver.Prerelease("v"+v) != "" })
	if len(released) == 0 {
		released = versions
	}
	if len(released) == 0 {
		return ""
	}
	return slices.MaxFunc(released, Compare)
}

// isCompatible reports whether a package that needs version a works with version b, which isn't older. As for Go's
// modules, 0 and 1 count as the same major version.
func isCompatible(a, b string) bool {
	major := func(v string) string {
		if m := semver.Major("v" + v); m != "v0" {
			return m
		}
		return "v1"
	}
	return a == "" || b == "" || major(a) == major(b)
}

// Host is the orch that packages run on.
type Host struct {
	Version string   // such as "0.1.0+5521930"; "dev" counts as newer than all releases
	Ops     []string // names of the functions of r, the argument of strategies
}

var hostRelease = lazyregexp.New(`^v?(\d+\.\d+\.\d+(?:-[0-9A-Za-z.-]+)?)(?:\+.*)?$`)

// ExampleOrch is the version that the manual showed in module() before orch had versions. Files that copied it run on
// any orch, so it isn't enforced; "0.9.0" is.
const ExampleOrch = "0.9"

// Check returns an error if the package needs a newer orch. name is that of the package in the error. If the module has
// a name, the error recommends an older version of it.
func (h Host) Check(name string, m Module) error {
	upgrade := "upgrade orch, or get an older version of " + m.Name
	if m.Name == "" {
		upgrade = "upgrade orch"
	}
	v := hostRelease.FindStringSubmatch(h.Version)
	isRelease := v != nil
	hasMinimum := m.Orch != "" && m.Orch != ExampleOrch
	if isRelease && hasMinimum && Compare(v[1], m.Orch) < 0 {
		return fmt.Errorf("%s needs orch %s or newer, and this is orch %s: %s", name, m.Orch, v[1], upgrade)
	}
	for _, op := range m.Ops {
		if slices.Contains(h.Ops, op) {
			continue
		}
		since := ""
		if m.Orch != "" {
			since = " (its author has orch " + m.Orch + ")"
		}
		if near := spelling.Nearest(op, h.Ops); near != "" {
			upgrade += fmt.Sprintf("; or did its author mean %q?", near)
		}
		return fmt.Errorf("%s needs r.%s%s, which this orch %s doesn't have: %s", name, op, since, h.Version, upgrade)
	}
	return nil
}

// Parse reads the orch.mod.star of the package r. If the file is invalid because the package is for a newer orch, the
// error says that.
func (h Host) Parse(name string, text []byte, r Requirement) (*File, error) {
	f, err := Parse(name, text)
	if err != nil && f != nil {
		if newer := h.Check(r.String(), f.Module); newer != nil {
			return nil, newer
		}
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}
