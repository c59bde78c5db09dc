package docker

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"

	"orch/agent/task"
	"orch/engine/api"
)

// addDevices requests a task's devices as `docker run` does (github.com/docker/cli, cli/command/container/opts.go).
func addDevices(q *request, t *task.Task) error {
	var cdiNames []string
	for _, device := range t.Spec.Devices {
		if api.IsCDIDevice(device) {
			cdiNames = append(cdiNames, device)
			continue
		}
		mapping, err := parseDevice(device)
		if err != nil {
			return err
		}
		q.host.Devices = append(q.host.Devices, mapping)
	}
	if len(cdiNames) > 0 {
		cdi := container.DeviceRequest{Driver: "cdi", DeviceIDs: cdiNames}
		q.host.DeviceRequests = append(q.host.DeviceRequests, cdi)
	}
	if g := t.Spec.Gpus; g != "" {
		count := -1 // Docker's value for all GPUs
		if g != "all" {
			var err error
			if count, err = strconv.Atoi(g); err != nil || count < 1 {
				return fmt.Errorf("bad gpus %q: want \"all\" or a count", g)
			}
		}
		gpus := container.DeviceRequest{Count: count, Capabilities: [][]string{{"gpu"}}}
		q.host.DeviceRequests = append(q.host.DeviceRequests, gpus)
	}
	return nil
}

// parseDevice reads SOURCE[:TARGET][:PERMISSIONS].
func parseDevice(device string) (container.DeviceMapping, error) {
	parts := strings.Split(device, ":")
	m := container.DeviceMapping{PathOnHost: parts[0], PathInContainer: parts[0], CgroupPermissions: "rwm"}
	switch {
	case len(parts) > 3:
		return m, fmt.Errorf("bad device %q: want /dev/a[:/dev/b][:rwm]", device)
	case len(parts) == 3:
		m.PathInContainer, m.CgroupPermissions = parts[1], parts[2]
	case len(parts) == 2 && isDevicePermissions(parts[1]):
		m.CgroupPermissions = parts[1]
	case len(parts) == 2:
		m.PathInContainer = parts[1]
	}
	return m, nil
}

func isDevicePermissions(text string) bool { return text != "" && strings.Trim(text, "rwm") == "" }

// checkCDI refuses CDI devices on Podman. Its version 4 ignores the request, so the task would run without them.
func checkCDI(spec *api.TaskSpec, daemon traits) error {
	if daemon.podman && slices.ContainsFunc(spec.Devices, api.IsCDIDevice) {
		return errors.New("it needs a CDI device, which orch can't request from Podman: use Docker Engine")
	}
	return nil
}

// explainCDI adds the remedy to the error of a daemon without CDI (incompatibleDeviceRequest in github.com/moby/moby,
// daemon/errors.go). It returns other errors unchanged.
func explainCDI(err error) error {
	if !strings.Contains(err.Error(), `could not select device driver "cdi"`) {
		return err
	}
	return fmt.Errorf("it needs a CDI device, but this node's Docker has no CDI support: upgrade Docker, "+
		"or turn on the feature \"cdi\" in its daemon.json: %w", err)
}
