package api

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"orch/internal/lazyregexp"
)

// A renamed volume keeps its stored name, and releases refer to it by that name. But a name with placeholders, such as
// data-${orch:task:slot}, stands for several volumes, of which only some may be renamed. In a release, such a name ends
// with a list of NAME=STORED pairs. Here, slot 1 gets the volume "data", and slot 2 gets "data-2":
//
//	data-${orch:task:slot}${orch:task:renamed:data-1=data}
//
// Only the engine writes this list, and it is never in a path.
const renamedPrefix = taskPrefix + "renamed:"

var renamedList = lazyregexp.New(`^([^/]+?)` + regexp.QuoteMeta(renamedPrefix) + `([\w.,=-]+)\}$`)

// JoinRenamed appends the list of renamed volumes to a name with placeholders. stored maps filled-in names to stored
// names.
func JoinRenamed(name string, stored map[string]string) string {
	if len(stored) == 0 {
		return name
	}
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		pairs = append(pairs, key+"="+stored[key])
	}
	return name + renamedPrefix + strings.Join(pairs, ",") + "}"
}

// SplitRenamed is the inverse of JoinRenamed.
func SplitRenamed(text string) (name string, stored map[string]string) {
	if !strings.Contains(text, renamedPrefix) {
		return text, nil
	}
	m := renamedList.FindStringSubmatch(text)
	if m == nil {
		return text, nil
	}
	stored = map[string]string{}
	for pair := range strings.SplitSeq(m[2], ",") {
		key, value, _ := strings.Cut(pair, "=")
		stored[key] = value
	}
	return m[1], stored
}

// SettleRenamed returns the stored name for a result of JoinRenamed whose placeholders are all filled in, and any other
// text as it is.
func SettleRenamed(text string) string {
	switch name, stored := SplitRenamed(text); {
	case PerTask(name):
		return text
	case stored[name] != "":
		return stored[name]
	default:
		return name
	}
}

// Stored returns the name under which the volume with a present or earlier name is stored.
func (n *VolumeNames) Stored(name string) string {
	return cmp.Or(n.GetAliases()[name], name)
}

// Present returns the newest name of the volume that is stored under a name.
func (n *VolumeNames) Present(stored string) string {
	return cmp.Or(n.GetNewest()[stored], stored)
}
