package api

import (
	"strings"

	"orch/internal/lazyregexp"
)

// cdiDevice matches VENDOR/CLASS=NAME (github.com/cncf-tags/container-device-interface, pkg/parser).
var cdiDevice = lazyregexp.New(`^[A-Za-z][\w.-]*/[A-Za-z][\w.-]*=[A-Za-z0-9][\w.:-]*$`)

// IsCDIDevice reports whether an entry of TaskSpec.Devices is a name of the Container Device Interface, such as
// "nvidia.com/gpu=all", and not a path of the host.
func IsCDIDevice(device string) bool { return cdiDevice.MatchString(device) }

// DeviceSource returns what an entry of TaskSpec.Devices uses on its host: a path, or a CDI device.
func DeviceSource(device string) string {
	if IsCDIDevice(device) {
		return device // its name may contain colons, as in "nvidia.com/gpu=0:1"
	}
	source, _, _ := strings.Cut(device, ":")
	return source
}
