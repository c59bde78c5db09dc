package compose

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"orch/engine/api"
)

// resourceOrder is the order of the arguments of resources().
var resourceOrder = []string{"cpus", "memory", "cpus_limit", "memory_limit", "pids"}

// resourceArguments has the argument of resources() for each key of a service, and for each below deploy.resources.
var resourceArguments = map[string]string{
	"cpus": "cpus_limit", "cpu_count": "cpus_limit", "limits.cpus": "cpus_limit", "reservations.cpus": "cpus",
	"mem_limit": "memory_limit", "limits.memory": "memory_limit",
	"mem_reservation": "memory", "reservations.memory": "memory",
	"pids_limit": "pids", "limits.pids": "pids",
}

// readResource adds what deploy.resources and the older keys say to one resources().
func (im *importer) readResource(s *service, key string, at []string, v any) {
	if key == "reservations.devices" {
		im.readGPUs(s, at, v)
		return
	}
	switch name := resourceArguments[key]; name {
	case "cpus", "cpus_limit":
		s.setResource(name, im.cpus(at, v))
	case "memory", "memory_limit":
		s.setResource(name, im.size(at, v))
	case "pids":
		if n := im.int(at, v); n != word("-1") && n != word("0") { // both mean no limit
			s.setResource(name, n)
		}
	default:
		im.reportUnhandled(at)
	}
}

// setResource sets an argument of the service's resources(), unless value is nil.
func (s *service) setResource(name string, value node) {
	if value == nil {
		return
	}
	given := map[string]node{}
	if old, ok := s.args["resources"].(*call); ok {
		for _, p := range old.parts {
			given[p.name] = p.value
		}
	}
	given[name] = value
	r := fn("resources")
	for _, name := range resourceOrder {
		r.with(name, given[name])
	}
	s.args["resources"] = r
}

// defaultCPUPeriod is Docker's default for cpu_period, in microseconds.
const defaultCPUPeriod = 100_000

// readCPUQuota reads the microseconds of CPU time that a service gets in each cpu_period.
func (im *importer) readCPUQuota(s *service, at []string, v any) {
	quota, quotaErr := strconv.ParseFloat(im.substitute(at, v), 64)
	givenPeriod := im.substitute(below(s.path, "cpu_period"), s.keys["cpu_period"])
	period, periodErr := strconv.ParseFloat(cmp.Or(givenPeriod, "0"), 64)
	if quotaErr != nil || periodErr != nil {
		im.problem(at, "%s: cpu_quota and cpu_period must be numbers of microseconds", s.name)
		return
	}
	if quota > 0 {
		milliCPUs := math.Floor(quota * 1000 / cmp.Or(period, defaultCPUPeriod))
		im.readResource(s, "cpus", at, max(milliCPUs, 1)/1000) // 0 would mean no limit
	}
}

// readGPUs reads gpus, and the devices that deploy reserves.
func (im *importer) readGPUs(s *service, at []string, v any) {
	if t, ok := v.(text); ok { // as in `gpus: all`
		s.args["gpus"] = t
		return
	}
	for _, x := range listOf(v) {
		var count node = text("all")
		if c := mapOf(x)["capabilities"]; c != nil && !strings.Contains(fmt.Sprint(c), "gpu") {
			im.todo(at, "only GPUs can be reserved, not devices with %v: list them under `devices:`", c)
			continue
		}
		for key, v := range im.supportedKeys(at, x) {
			if key == "count" && scalar(v) != "all" && scalar(v) != "-1" { // Docker takes -1 for all
				count = im.int(below(at, key), v)
			}
		}
		s.args["gpus"] = count
	}
}

// ulimits returns a dict whose values are numbers, or SOFT:HARD.
func (im *importer) ulimits(at []string, v any) node {
	var d dict
	m := mapOf(v)
	for _, name := range im.keysInOrder(at, m) {
		here := below(at, name)
		var value node
		if both, ok := m[name].(map[string]any); ok {
			limit := map[string]string{}
			for key, v := range im.supportedKeys(here, both) {
				limit[key] = im.substitute(below(here, key), v)
			}
			soft := cmp.Or(limit["soft"], limit["hard"])
			value = text(strings.TrimSuffix(soft+":"+limit["hard"], ":"))
		} else {
			value = im.int(here, m[name])
		}
		d = append(d, part{key: text(name), value: value, at: im.place(here)})
	}
	return d
}

// readDevices writes each device in the shortest form of SOURCE[:TARGET][:PERMISSIONS].
func (im *importer) readDevices(s *service, at []string, v any) {
	for _, x := range listOf(v) {
		device := scalar(x)
		if m, ok := x.(map[string]any); ok {
			device = scalar(m["source"])
			target := scalar(m["target"])
			permissions := scalar(m["permissions"])
			// Leave out the default. A CDI device has its own permissions, and Compose ignores these.
			if permissions == "rwm" || (target == device && api.IsCDIDevice(im.valueOf(device))) {
				permissions = ""
			}
			if target != "" && (target != device || permissions != "") {
				device += ":" + target
			}
			if permissions != "" {
				device += ":" + permissions
			}
		}
		s.add("devices", device, im.place(at))
	}
}
