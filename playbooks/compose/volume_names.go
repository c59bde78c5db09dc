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
	written bool         // a mount lets tasks write to this path of the project
	backup  *mountBackup // nil: none of its mounts asks for one

	volume           string // its name; "": it has none yet
	hasClusterVolume bool   // the cluster has that volume from an earlier run
	isOnNode         bool   // an earlier run has mounted it from the node
	skippedVolume    string // a volume of the cluster that may be its own, but that other services have used

	found  *Found // what is on the disk, once opened is set; see importer.onDisk
	opened bool
}

func (d *store) isAnonymous() bool { return d.service != "" }

func (d *store) isProjectFolder() bool { return d.path == "." }

// String returns the store for messages.
func (d *store) String() string {
	if d.isAnonymous() {
		return d.path + " of " + d.service
	}
	return shownPath(d.path)
}

// hashedName returns a name that is only this store's.
func (d *store) hashedName() string {
	readable := d.path
	if d.isAnonymous() {
		readable = d.service + "-" + path.Base(d.path)
	}
	readable = objectName(readable)
	sum := sha256.Sum256([]byte(d.service + "\x00" + d.path))
	suffix := fmt.Sprintf("-%x", sum[:4])
	return truncated(readable, maxNameLength-len(suffix)) + suffix
}

// ownName returns the name of a new volume: data for ./data, and blog.data for ./blog/data. Where such a name could
// stand for two paths, and for anonymous volumes, it has a hash.
func (d *store) ownName() string {
	name := strings.ReplaceAll(d.path, "/", ".")
	if d.isAnonymous() || strings.Contains(d.path, ".") || objectName(name) != name {
		return d.hashedName()
	}
	return name
}

// volumeNames returns all names that a store's volume can have in a cluster, the most specific first.
func (im *importer) volumeNames(d *store) []string { return []string{d.hashedName(), d.ownName()} }

// isVolumeFree reports whether a store may take a volume, because no other store has it.
func (im *importer) isVolumeFree(name string, _ *store) bool { return im.storage().owners[name] == nil }

// volumeOf returns the name of a store's volume. It chooses one if the cluster has no volume for the store.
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
	if d.hasClusterVolume && st.named[d.volume] {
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
		switch {
		case '0' <= r && r <= '9', 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z':
			b.WriteRune(r)
		case b.Len() == 0:
			continue // a name starts with a letter or a digit
		case r == '.' || r == '_':
			b.WriteRune(r)
		default:
			b.WriteByte('-')
		}
	}
	return cmp.Or(strings.TrimRight(truncated(b.String(), maxNameLength), "-"), "data")
}

// maxNameLength is the length of a DNS label, which also limits the names of stacks and their objects.
const maxNameLength = 63

func truncated(s string, length int) string { return s[:min(len(s), length)] }
