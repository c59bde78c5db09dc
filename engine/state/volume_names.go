package state

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// A renamed volume keeps its first name in its id and on its disk. That is its stored name, and later ones are aliases.

// RenamesVolumes is the command set since which volumes can be renamed.
const RenamesVolumes = 12

// VolumeNames returns the names of a stack's renamed volumes, or nil if it has none. The stack may be gone.
func (v View) VolumeNames(stack string) *api.VolumeNames {
	return get[*api.VolumeNames](v, volumeNamesTable, stack)
}

// StoredVolume returns the id of a volume that is given as STACK/NAME, with any of its names.
func (v View) StoredVolume(id string) string {
	stack, name, _ := strings.Cut(id, "/")
	if stored := v.VolumeNames(stack).Stored(name); stored != name {
		return api.VolumeID(stack, stored)
	}
	return id
}

// putVolumeNames stores the names that come with a release. Only releases change them, so the check of the release's
// base guards them too.
func (w *writer) putVolumeNames(stack string, names *api.VolumeNames) {
	if names == nil || w.set < RenamesVolumes { // nil leaves the names as they are
		return
	}
	if len(names.Aliases) == 0 {
		w.deleteVolumeNames(stack)
		return
	}
	names = proto.CloneOf(names)
	names.Stack = stack
	w.put(volumeNamesTable, names)
}

func (w *writer) deleteVolumeNames(stack string) {
	if old := w.VolumeNames(stack); old != nil {
		w.delete(volumeNamesTable, old)
	}
}

// pruneSecretsAndAliases deletes the secrets and the volumes' aliases of a stack that is gone, except for what its
// remaining volumes and backups need. It is called when the stack is deleted, and again as those rows go.
func (w *writer) pruneSecretsAndAliases(stack string) {
	w.pruneLeftoverSecrets(stack)
	if !w.hasVolumesOrBackups(stack) {
		w.deleteVolumeNames(stack)
	}
}
