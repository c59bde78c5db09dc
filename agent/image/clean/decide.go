package clean

import (
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"
)

const (
	// unusedFor is how long an unused image stays on a disk that has room.
	unusedFor = 7 * 24 * time.Hour
	// fullAt is the fraction of a disk from which on it counts as full.
	fullAt = 0.8
)

// Entry is an image that orch has loaded or pulled.
type Entry struct {
	Key string `json:"key"` // the id of a stored image, or the name by which it was pulled
	// ID is Docker's id of a pulled image. A stored image has none here, as it is found by its tag.
	ID     string    `json:"id,omitempty"`
	Names  []string  `json:"names"` // the references that orch has created
	UsedAt time.Time `json:"used_at"`

	uses int // how often tasks have asked for it since the agent started
}

// isStored reports whether the image was loaded from the engines. Otherwise it was pulled from a registry.
func (e Entry) isStored() bool { return e.ID == "" }

// isSame reports whether two entries are for the same image.
func (e Entry) isSame(other Entry) bool {
	if e.isStored() {
		return other.isStored() && e.Key == other.Key
	}
	return e.ID == other.ID
}

// ownsName reports whether orch has created a reference to the image.
func (e Entry) ownsName(name string) bool { return slices.Contains(e.Names, name) }

// isFor reports whether an image in Docker is the entry's.
func (e Entry) isFor(image Image) bool {
	if image.ID == e.ID {
		return true
	}
	return e.isStored() && slices.ContainsFunc(image.Names, e.ownsName)
}

// Image is an image in Docker.
type Image struct {
	ID           string
	Names        []string    // its tags and digests, as Name returns them
	Size         uint64      // bytes
	HasContainer bool        // that must stay, because it runs or is someone else's
	Stopped      []Container // this cluster's stopped containers
}

// Container is the container of a task or of a sidecar's run.
type Container struct{ ID, Task string }

// Name returns the one reference under which Docker lists what ref names: "nginx:latest" or "nginx@sha256:...".
func Name(ref string) string {
	named, err := reference.ParseDockerRef(ref)
	if err != nil {
		return ref
	}
	return reference.FamiliarString(named)
}

// candidate is an entry whose image Docker still has.
type candidate struct {
	Entry
	image Image
	kept  bool // it must not be removed; see mustKeep
}

// match finds the images of entries, and returns the entries that have none. needed has the names of the images that
// the stacks' current and previous releases use.
func match(entries []Entry, images []Image, needed map[string]bool) (found []candidate, gone []Entry) {
	for _, e := range entries {
		i := slices.IndexFunc(images, e.isFor)
		if i < 0 {
			gone = append(gone, e)
			continue
		}
		found = append(found, candidate{Entry: e, image: images[i], kept: mustKeep(e, images[i], needed)})
	}
	return found, gone
}

// mustKeep reports whether the image of an entry must not be removed.
func mustKeep(e Entry, image Image, needed map[string]bool) bool {
	if image.HasContainer {
		return true
	}
	for _, name := range image.Names {
		if needed[name] {
			return true
		}
		// Removing a stored image's tag leaves all other tags alone. Removing a digest may take those of the same
		// repository with it, so a pulled image that someone else has named is not touched at all.
		if !e.isStored() && !e.ownsName(name) {
			return true
		}
	}
	return false
}

// ownNames returns the references to remove, tags first: Docker removes the digests along with the last tag.
func (c candidate) ownNames() []string {
	var tags, digests []string
	for _, name := range c.image.Names {
		if !c.ownsName(name) {
			continue
		}
		if strings.Contains(name, "@") {
			digests = append(digests, name)
		} else {
			tags = append(tags, name)
		}
	}
	return append(tags, digests...)
}

// next returns the index of the image to remove next, or -1. diskUse is the fraction of the disk that is in use. As
// images share layers, only measuring it again tells what a removal has freed.
func next(all []candidate, now time.Time, diskUse float64) int {
	oldest := -1
	for i, c := range all {
		if !c.kept && (oldest < 0 || c.UsedAt.Before(all[oldest].UsedAt)) {
			oldest = i
		}
	}
	if oldest < 0 {
		return -1
	}
	isDiskFull := diskUse >= fullAt
	hasExpired := now.Sub(all[oldest].UsedAt) >= unusedFor
	if isDiskFull || hasExpired {
		return oldest
	}
	return -1
}

// removableSize returns the total size of the images that will be removed without an operator.
func removableSize(all []candidate, neighbor string) (size uint64) {
	if neighbor != "" {
		return 0
	}
	for _, c := range all {
		if !c.kept {
			size += c.image.Size
		}
	}
	return size
}
