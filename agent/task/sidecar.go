package task

import (
	"fmt"
	"strings"
	"time"

	"orch/engine/api"
)

// To runtimes, each run of a sidecar is a task of its own.

// holder is the name of the sidecar that keeps the network of a task's containers. No declared one can have it.
const holder = "_network"

// HoldPath is the program of that sidecar in its container.
const HoldPath = "/.orch-hold"

// SidecarID returns the id of a run of a task's sidecar: "tick/web.1#3/proxy", then "tick/web.1#3/proxy#2".
func SidecarID(id, name string, run uint32) string {
	if run > 1 {
		return fmt.Sprintf("%s/%s#%d", id, name, run)
	}
	return id + "/" + name
}

// MainID returns the id of the task that a sidecar belongs to. The id of a task is returned as it is.
func MainID(id string) string {
	slot, rest, _ := strings.Cut(id, "#")
	attempt, _, sidecar := strings.Cut(rest, "/")
	if !sidecar {
		return id
	}
	return slot + "#" + attempt
}

// WithoutRun returns the id that labels the lines of all runs of a sidecar. The id of a task is returned as it is.
func WithoutRun(id string) string {
	main := MainID(id)
	name, _, _ := strings.Cut(id[len(main):], "#")
	return main + name
}

// Holder returns the sidecar that keeps the network of a task's containers, so that each of them may end while the
// others run, or nil if the task needs none. It is the first that starts, and the last that stops.
func Holder(s *api.TaskSpec) *api.Sidecar {
	if s.GetRuntime() != api.RuntimeDocker || len(s.Sidecars) == 0 {
		return nil
	}
	h := &api.TaskSpec{
		Runtime: s.Runtime, Image: s.Image, Images: s.Images, Pull: s.Pull,
		Entrypoint: []string{HoldPath}, StopSignal: "SIGKILL",
		Hostname: s.Hostname, HostPorts: s.HostPorts, ExtraHosts: s.ExtraHosts, Sysctls: map[string]string{},
		Health: &api.HealthCheck{Type: api.HealthNone}, // that of the image is for its own program
	}
	for k, v := range s.Sysctls {
		if strings.HasPrefix(k, "net.") {
			h.Sysctls[k] = v
		}
	}
	return &api.Sidecar{Name: holder, Start: api.StartBefore, Restart: api.RestartTask, Task: h}
}

// IsHolderSidecar reports whether a sidecar is the one that Holder returns.
func IsHolderSidecar(s *api.Sidecar) bool { return s.GetName() == holder }

// IsHolder reports whether an id belongs to that sidecar.
func IsHolder(id string) bool { return id == SidecarID(MainID(id), holder, 1) }

// NetworkOf returns the id of the task whose network a task or sidecar shares, or "" if it has its own.
func NetworkOf(id string, s *api.TaskSpec) string {
	if s.GetRuntime() != api.RuntimeDocker || IsHolder(id) {
		return ""
	}
	main := MainID(id)
	if id == main && len(s.Sidecars) == 0 {
		return "" // a task without sidecars has no holder
	}
	return SidecarID(main, holder, 1)
}

const (
	steadyFor = 10 * time.Second // once a sidecar has been ready for this long, its earlier failures don't count
	maxDelay  = time.Minute
)

// RestartDelay returns the pause before a sidecar is restarted after it has ended failures times in a row.
func RestartDelay(failures int) time.Duration {
	delay := time.Second
	for i := 1; i < failures && delay < maxDelay; i++ {
		delay *= 2
	}
	return min(delay, maxDelay)
}

// WasStable reports whether a sidecar that has ended was ready for so long that earlier failures don't count.
func WasStable(s *api.TaskStatus) bool {
	return s.GetReadySince() != nil && s.StateSince.AsTime().Sub(s.ReadySince.AsTime()) >= steadyFor
}
