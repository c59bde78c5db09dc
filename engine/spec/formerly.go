package spec

import (
	"errors"
	"fmt"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// dockerVolumeName matches the names that Docker accepts (RestrictedNamePattern in moby's daemon/names/names.go).
var dockerVolumeName = lazyregexp.New(`^[a-zA-Z0-9][a-zA-Z0-9_.-]{1,254}$`)

// CheckFormerly returns why a volume can't take over one of the Docker volumes that it names, or nil.
func CheckFormerly(v *api.VolumeSpec) error {
	switch {
	case len(v.Formerly) == 0:
		return nil
	case v.External:
		return errors.New("an external volume already refers to a Docker volume by its name: remove formerly")
	case api.PerTask(v.Name):
		return errors.New("volumes that are named per task can't share one former volume: remove formerly")
	}
	for _, name := range v.Formerly {
		if !dockerVolumeName.MatchString(name) {
			return fmt.Errorf("%q is not the name of a Docker volume: see `docker volume ls`", name)
		}
		if api.IsVolumeName(name) { // it would have two rows, and the removal of one would delete the other's data
			return fmt.Errorf("%q is named like a volume that orch manages: keep that volume's name, or carry its "+
				"data over with `orch volume export` and `orch volume import`", name)
		}
	}
	return nil
}
