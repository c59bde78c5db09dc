package docker

import (
	"context"
	"fmt"
	"strings"

	"orch/agent/dataplane/sockets"
	"orch/agent/task"
)

// explainPorts adds to Docker's error about a port that is taken which program has it.
func (r *Runtime) explainPorts(ctx context.Context, t *task.Task, err error) error {
	if !strings.HasSuffix(err.Error(), "address already in use") || !r.seesProcesses(ctx) {
		return err
	}
	for _, p := range t.Spec.HostPorts {
		if by := sockets.InUse(p.Protocol, p.HostIp, p.Port); by != "" {
			return fmt.Errorf("%w%s", err, by)
		}
	}
	return err
}
