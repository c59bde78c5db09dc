package docker

import "orch/agent/session/engines"

// SetEngines replaces the engines that r asks for logins.
func (r *Runtime) SetEngines(s *engines.Set) { r.cfg.Engines = s }

// For tests with a daemon.
var (
	ExistingOnly   = existingOnly
	ExplainRemoved = explainRemoved
)
