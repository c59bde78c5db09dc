package volumeorders

import "slices"

// Volume is a volume as its runtime has it.
type Volume struct {
	ID         string // "stack/name"; empty: it is neither the cluster's nor unowned
	Generation uint64
	Unowned    bool // it has the name of a managed volume, but no cluster's labels
	OnRemove   string
	Place      string // Docker's name of the volume, or its folder
	Folder     string // where its files are on this host; empty: unknown
	Opaque     string // why orch can't copy it; empty: it can, if it may read Folder
	// OptionsHash is the api.OptionsHash of a Docker volume.
	OptionsHash string
}

// GenerationIn finds a generation of a managed volume in a list of volumes, or returns nil. An earlier release may have
// created it under another name, beside an unowned one: its tasks have been writing to that, so it comes first.
func (r Rows) GenerationIn(found []Volume, id string, generation uint64) (is *Volume) {
	if former, named := r.FormerIn(found, id, generation); named {
		return former
	}
	for i, v := range found {
		if v.ID == id && v.Generation == generation && (is == nil || v.Unowned == r.Adopted(id, generation)) {
			is = &found[i]
		}
	}
	return is
}

// FormerIn reports whether a generation is a volume from before the cluster, and returns that as an unowned volume, or
// nil if it is absent. The list stays as it is, so that nothing purges the volume.
func (r Rows) FormerIn(found []Volume, id string, generation uint64) (is *Volume, named bool) {
	name := r.Former(id, generation, func(name string) bool { return At(found, name) != nil })
	if v := At(found, name); name != "" && v != nil {
		is = &Volume{
			ID: id, Generation: generation, Unowned: true, Place: name, Folder: v.Folder, Opaque: v.Opaque,
		}
	}
	return is, name != ""
}

// At returns the volume that is at a place, or nil.
func At(found []Volume, place string) *Volume {
	if i := slices.IndexFunc(found, func(v Volume) bool { return v.Place == place }); i >= 0 {
		return &found[i]
	}
	return nil
}
