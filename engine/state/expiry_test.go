package state

import (
	"testing"

	"orch/engine/api"
)

func TestOnlyVolumesThatOrchCreatedAreOwn(t *testing.T) {
	for name, row := range map[string]*api.Volume{
		"external": {Kind: api.VolumeExternal},
		"folder":   {Kind: api.VolumeFolder},
		"unowned":  {Kind: api.VolumeManaged, Unowned: true},
		"adopted":  {Kind: api.VolumeManaged, Adopted: true},
		"former":   {Kind: api.VolumeManaged, Former: "shop_data"},
	} {
		if isCreatedByOrch(row) {
			t.Errorf("%s: the volume would go to the trash with a preview", name)
		}
	}
}
