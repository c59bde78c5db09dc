package docker

import (
	"time"

	"orch/agent/session/engines"
)

// SetStallTimeout replaces stallTimeout.
func (r *Runtime) SetStallTimeout(d time.Duration) { r.pulls.timeout = d }

// SetMinResolveTimeout lengthens the timeouts of Resolve.
func (r *Runtime) SetMinResolveTimeout(d time.Duration) { r.minResolveTimeout = d }

// SetEngines replaces the engines that r asks for logins.
func (r *Runtime) SetEngines(s *engines.Set) { r.cfg.Engines = s }

// For tests with a daemon.
var (
	ExistingOnly   = existingOnly
	ExplainRemoved = explainRemoved
)

// ContentOf is contentOf.
var ContentOf = contentOf
