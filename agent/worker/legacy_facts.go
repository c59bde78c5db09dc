// Legacy: engines of release 0.1.0 (5521930), and all others up to command set 10.

package worker

import "orch/engine/api"

// setLegacyFeatures announces the features that later engines infer from NodeFacts.command_set.
func setLegacyFeatures(all []*api.RuntimeFacts) {
	for _, f := range all {
		f.Sidecars = true
		f.ImageHealth = true
		f.HostSettings = true
		f.Reloads = true
	}
}
