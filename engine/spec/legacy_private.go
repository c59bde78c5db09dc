// Legacy: the files of Compose services that 0.1.0 has deployed.

package spec

import "orch/engine/api"

// addLegacyComposeFiles treats all files of the Compose services that orch 0.1.0 has deployed as private, because that
// version didn't record who may read them.
func (p *Private) addLegacyComposeFiles(s *api.StackSpec) {
	for _, svc := range s.Services {
		if s.Labels[ComposeLabel] != "" && !HasComposeSemantics(svc) {
			for _, f := range svc.Task.GetConfigs() {
				p.privateDigests[f.Digest] = true
			}
		}
	}
}
