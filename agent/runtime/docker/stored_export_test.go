package docker

import (
	"time"

	"orch/agent/image"
)

// SetLoadTimeouts replaces the timeouts of loads, see image.Config.
func (r *Runtime) SetLoadTimeouts(stall, patience time.Duration) {
	r.loader = image.NewLoader(image.Config{
		Engines: r.cfg.Engines, Docker: &imageStore{r: r}, Stall: stall, RetryTimeout: patience,
	})
}
