package compose

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"
)

// A store is data that the project gives no name: a path of the project, or an anonymous volume.
type store struct {
	path    string // clean, from the project's folder; of an anonymous volume, in the container
	service string // of an anonymous volume; "": it is a path of the project
	places  []mountPlace
	written bool

	volume string // its name; "": it has none yet
	kept   bool   // the cluster has that volume from an earlier run
	bound  bool   // an earlier run has mounted it from the node
	passed string // a volume of the cluster that may be its own, but that other services have used

	found  *Found
	opened bool
}

// String returns the store for messages.
func (d *store) String() string {
	if d.service != "" {
		return d.path + " of " + d.service
	}
	return shownPath(d.path)
}

// hashedName returns a name that is only this store's.
func (d *store) hashedName() string {
	readable := d.path
	if d.service != "" {
		readable = d.service + "-" + path.Base(d.path)
	}
	readable = objectName(readable)
	sum := sha256.Sum256([]byte(d.service + "\x00" + d.path))
	return fmt.Sprintf("%s-%x", readable[:min(len(readable), 54)], sum[:4])
}

// ownName returns the name of a new volume: data for ./data, and blog.data for ./blog/data. Where such a name could
// stand for two paths, and for anonymous volumes, it has a hash.
func (d *store) ownName() string {
	name := strings.ReplaceAll(d.path, "/", ".")
	if d.service != "" || strings.Contains(d.path, ".") || objectName(name) != name {
		return d.hashedName()
	}
	return name
}

// names returns all names that a store's volume can have, the most specific first. Earlier versions named a folder by
// as many of its last parts as were free, and an anonymous volume by its service and its last part.
func (d *store) names(im *importer) []string {
	all := []string{d.hashedName(), d.ownName()}
	if d.service != "" {
		name := objectName(im.byName[d.service].as + "-" + path.Base(d.path))
		return append(all, name+"-folder-folder", name+"-folder", name)
	}
	const numbered = 8 // paths that differ only in characters that a name can't have
	full := path.Clean("/" + d.path)
	for n := strings.Count(full, "/") + numbered; n > 0; n-- {
		all = append(all, nameByParts(full, n))
	}
	return all
}

// volumeOf returns the name of a store's volume, and notes what is special about it.
func (im *importer) volumeOf(d *store, at []string) string {
	st := im.storage()
	if d.volume == "" {
		name := d.ownName()
		if st.isTaken(name) {
			name = d.hashedName()
		}
		if st.isTaken(name) {
			im.problem(at, "the volume for %s would be named %s, as another volume is: mount a named volume instead",
				d, name)
		}
		st.give(d, name)
	}
	if owners := st.owners[d.volume]; len(owners) > 1 {
		im.note(at, "%s and %s share the volume %s, as in earlier runs: to separate them, mount a named volume at "+
			"one of them", owners[0], owners[1], d.volume)
	}
	if d.kept && st.named[d.volume] {
		im.problem(at, "the volume %s has the data of %s from earlier runs, and the project now declares a volume of "+
			"that name: rename that one, or mount it here, too", d.volume, d)
	}
	return d.volume
}

// isTaken reports whether a name is that of a declared volume, of another store's, or of one that the cluster has.
func (st *storage) isTaken(name string) bool {
	_, exists := st.users[name]
	return exists || st.declared[name] || st.owners[name] != nil
}

func (st *storage) give(d *store, name string) {
	d.volume = name
	if !slices.Contains(st.owners[name], d) {
		st.owners[name] = append(st.owners[name], d)
	}
}

// objectName returns a valid name for a volume, a network or a config.
func objectName(s string) string {
	var b strings.Builder
	for _, r := range s {
		letter := r >= '0' && r <= '9' || r|0x20 >= 'a' && r|0x20 <= 'z'
		if letter || strings.ContainsRune("._-", r) && b.Len() > 0 {
			b.WriteRune(r)
		} else if b.Len() > 0 {
			b.WriteByte('-')
		}
	}
	return cmp.Or(strings.TrimRight(b.String()[:min(b.Len(), 63)], "-"), "data")
}
