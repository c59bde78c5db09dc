// Package ordered has the names that package volumeorders was first released under.
//
// Deprecated: Use package volumeorders.
package ordered

import (
	"orch/engine/api"
	"orch/engine/api/volumeorders"
)

// Rows is [volumeorders.Rows].
type Rows = volumeorders.Rows

// Replacement is [volumeorders.Replacement].
type Replacement = volumeorders.Replacement

// Replacements is [volumeorders.Replacements].
type Replacements = volumeorders.Replacements

// IsManaged calls [volumeorders.IsManaged].
func IsManaged(v *api.Volume) bool { return volumeorders.IsManaged(v) }

// IsGone calls [volumeorders.IsGone].
func IsGone(row *api.Volume, held *api.HostVolume) bool { return volumeorders.IsGone(row, held) }
