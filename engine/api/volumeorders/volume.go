package volumeorders

import "slices"

// Volume is a volume as its runtime has it.
type Volume struct {
	ID         string // "stack/name"; empty for any other volume of the runtime, such as an external one
	Generation uint64
	Unowned    bool // it has the name of a managed volume, but no cluster's labels
	OnRemove   string
	Place      string // Docker's name of the volume, or its folder
	Folder     string // where its files are on this host; empty: unknown
	Opaque     string // why orch can't copy it; empty: it can, if it may read Folder
	// OptionsHash is the api.OptionsHash of a Docker volume.
	OptionsHash string
}

// GenerationIn finds a generation of a managed volume in a list of volumes, or returns nil.
func (r Rows) GenerationIn(found []Volume, id string, generation uint64) *Volume {
	if former, isFormer := r.FormerIn(found, id, generation); isFormer {
		return former // even if it has disappeared, no other volume has its data
	}
	// Two volumes may match. If an unowned volume had taken the name, earlier versions of orch created their own volume
	// under another name. Tasks have been writing to orch's own, so it wins unless an operator has adopted the unowned
	// one.
	var match *Volume
	for i, v := range found {
		if v.ID != id || v.Generation != generation {
			continue
		}
		isPreferred := !v.Unowned
		if r.Adopted(id, generation) {
			isPreferred = v.Unowned
		}
		if match == nil || isPreferred {
			match = &found[i]
		}
	}
	return match
}

// FormerIn reports whether a generation is stored in a Docker volume from before the cluster (see Rows.Former). If so,
// it returns that volume with the generation's id, marked as unowned, or nil if it has disappeared. The result is a
// copy: the entry in found gets no id, so nothing can purge it.
func (r Rows) FormerIn(found []Volume, id string, generation uint64) (former *Volume, isFormer bool) {
	name := r.Former(id, generation, func(name string) bool { return At(found, name) != nil })
	if name == "" {
		return nil, false
	}
	v := At(found, name)
	if v == nil {
		return nil, true
	}
	return &Volume{ID: id, Generation: generation, Unowned: true, Place: name, Folder: v.Folder, Opaque: v.Opaque}, true
}

// At returns the volume that is at a place, or nil.
func At(found []Volume, place string) *Volume {
	if i := slices.IndexFunc(found, func(v Volume) bool { return v.Place == place }); i >= 0 {
		return &found[i]
	}
	return nil
}
