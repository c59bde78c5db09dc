package project_test

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/playbooks/compose"
)

// comparison collects the differences between compose-go's model and orch's specification.
type comparison struct {
	model    *types.Project
	stack    *api.StackSpec
	playbook *compose.Playbook
	found    []difference
	// Each volume, folder and network on one side has to be exactly one on the other.
	inOrch, inCompose map[string]string

	// The service that is being compared. For a sidecar, service is the one that it belongs to.
	want    types.ServiceConfig
	service *api.ServiceSpec
	task    *api.TaskSpec
}

func differences(model *types.Project, stack *api.StackSpec, playbook *compose.Playbook) []difference {
	c := &comparison{
		model: model, stack: stack, playbook: playbook, inOrch: map[string]string{}, inCompose: map[string]string{},
	}
	left := map[string]*api.ServiceSpec{}
	tasks := map[string]*api.TaskSpec{}
	for _, s := range stack.Services {
		left[s.Name], tasks[s.Name] = s, s.Task
		for _, sidecar := range s.Task.Sidecars {
			left[sidecar.Name], tasks[sidecar.Name] = s, sidecar.Task
		}
	}
	for _, name := range model.ServiceNames() {
		as := compose.ServiceName(name)
		c.want, c.service, c.task = model.Services[name], left[as], tasks[as]
		delete(left, as)
		if c.service == nil {
			c.same("service", "runs", "", "it is left out")
			continue
		}
		c.environment()
		c.command()
		c.mounts()
		c.ports()
		c.names()
		c.health()
		c.container()
		c.resources()
		c.networks()
	}
	for _, name := range slices.Sorted(maps.Keys(left)) {
		c.found = append(c.found, difference{service: name, topic: "service", orch: "runs"})
	}
	return c.found
}

var swarmTemplate = regexp.MustCompile(`{{.*\.(Task|Node|Service)\.`)

// same records a difference unless both values print the same.
func (c *comparison) same(topic string, want, got any, hints ...string) {
	if w, g := fmt.Sprint(want), fmt.Sprint(got); w != g {
		if swarmTemplate.MatchString(w) {
			if c.asksForTemplates() {
				return
			}
			hints = append(hints, "templates")
		}
		c.found = append(c.found, difference{c.want.Name, topic, w, g, hints})
	}
}

// asksForTemplates reports whether the file itself says that Swarm's templates are filled in.
func (c *comparison) asksForTemplates() bool {
	return cmp.Or(c.want.Extensions["x-orch-verbatim"], c.model.Extensions["x-orch-verbatim"]) == false
}

// sameSets compares two mappings key by key. A note that has the key names its difference.
func (c *comparison) sameSets(topic string, want, got map[string]string, hints ...string) {
	all := maps.Clone(want)
	maps.Copy(all, got)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		shown := func(m map[string]string) string {
			if value, ok := m[key]; ok {
				return value
			}
			return "(none)"
		}
		c.same(topic+" "+key, shown(want), shown(got), append([]string{key}, hints...)...)
	}
}

// paired checks that an object of Compose is always the same one in orch, and that no other object is that one, too.
func (c *comparison) paired(topic, want, got string, hints ...string) {
	c.inOrch[want], c.inCompose[got] = cmp.Or(c.inOrch[want], got), cmp.Or(c.inCompose[got], want)
	c.same(topic, want+" is "+c.inOrch[want], c.inCompose[got]+" is "+got, hints...)
}

// secret returns the value that a secret gets.
func (c *comparison) secret(name string) string {
	for _, s := range c.playbook.Secrets {
		switch {
		case s.Name != name:
		case s.File != "" && !filepath.IsAbs(s.File):
			return content(filepath.Join(c.model.WorkingDir, s.File))
		case s.File != "":
			return content(s.File)
		default:
			return s.Value
		}
	}
	return "(unknown secret " + name + ")"
}

func content(file string) string {
	b, _ := os.ReadFile(file)
	return string(b)
}

// filled returns a text as a task gets it.
func (c *comparison) filled(text string) string {
	for _, name := range api.SecretsIn(text) {
		text = api.FillSecrets(text, map[string]string{name: c.secret(name)})
	}
	return text
}

func (c *comparison) words(all ...[]string) string {
	var out []string
	for _, word := range slices.Concat(all...) {
		out = append(out, c.filled(word))
	}
	return fmt.Sprintf("%q", out)
}

func (c *comparison) environment() {
	want, got := map[string]string{}, map[string]string{}
	for name, value := range c.want.Environment {
		if value != nil && name != "" {
			want[name] = *value
		}
	}
	for name, value := range c.task.Env {
		got[name] = c.filled(value)
	}
	c.sameSets("environment", want, got)
}

// command compares what Docker runs. An entrypoint, even an empty one, replaces the image's entrypoint and command.
func (c *comparison) command() {
	c.same("has its own entrypoint", c.want.Entrypoint != nil, len(c.task.Entrypoint) > 0, "entrypoint")
	c.same("command", c.words(c.want.Entrypoint, c.want.Command), c.words(c.task.Entrypoint, c.task.Command))
}

// sharing returns the services that have the network of the current one, including itself.
func (c *comparison) sharing() (all []types.ServiceConfig) {
	host := func(s types.ServiceConfig) string {
		for range c.model.Services {
			if name, ok := strings.CutPrefix(s.NetworkMode, "service:"); ok {
				s = c.model.Services[name]
			}
		}
		return s.Name
	}
	for _, name := range c.model.ServiceNames() {
		if s := c.model.Services[name]; host(s) == host(c.want) {
			all = append(all, s)
		}
	}
	return all
}

func (c *comparison) isSidecar() bool { return c.task != c.service.Task }

// ports compares the published ports. Within a network, all ports are open on both sides.
func (c *comparison) ports() {
	if c.isSidecar() {
		return
	}
	key := func(ip, published string, target uint32, protocol string) string {
		if a, err := netip.ParseAddr(strings.Trim(ip, "[]")); err == nil && a.IsUnspecified() {
			ip = ""
		}
		return fmt.Sprintf("%s:%s:%d/%s", ip, published, target, strings.Replace(protocol, "http", "tcp", 1))
	}
	got := map[string]bool{}
	for _, p := range c.service.Ports {
		if p.Publish != 0 {
			got[key(p.HostIp, fmt.Sprint(p.Publish), p.Target, p.Protocol)] = true
		}
	}
	extra := maps.Clone(got)
	for _, s := range c.sharing() {
		for _, p := range s.Ports {
			if s.NetworkMode == "host" {
				continue // Docker discards them
			}
			first, last, isRange := strings.Cut(p.Published, "-")
			from, _ := strconv.Atoi(first)
			to, _ := strconv.Atoi(last)
			k := key(p.HostIP, p.Published, p.Target, p.Protocol)
			for n := from; isRange && n <= to && !got[k]; n++ { // Docker takes any port of the range
				k = key(p.HostIP, strconv.Itoa(n), p.Target, p.Protocol)
			}
			delete(extra, k)
			hints := []string{p.Published, "no ports"}
			if from == 0 {
				hints = append(hints, "isn't published")
			}
			c.same("port "+k, true, got[k], hints...)
		}
	}
	for _, k := range slices.Sorted(maps.Keys(extra)) {
		c.same("port "+k, false, true, "host's network")
	}
}

// names checks the names that Docker's DNS has for a container.
func (c *comparison) names() {
	if c.want.NetworkMode != "" {
		return // it has none
	}
	names := []string{c.want.Name, c.want.ContainerName, c.want.Hostname}
	for _, n := range c.want.Networks {
		if n != nil {
			names = append(names, n.Aliases...)
		}
	}
	for _, s := range c.model.Services {
		for _, link := range s.Links {
			if of, alias, _ := strings.Cut(link, ":"); of == c.want.Name {
				names = append(names, alias)
			}
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if lower := strings.ToLower(name); name != "" && !strings.Contains(name, "{{") {
			resolves := lower == c.service.Name || slices.Contains(c.service.Aliases, lower)
			c.same("name "+name, true, resolves, name, lower)
		}
	}
}

// health compares the test and its times. The defaults are those of moby's daemon/health.go.
func (c *comparison) health() {
	h, got := c.want.HealthCheck, c.task.Health
	if h == nil {
		h = &types.HealthCheckConfig{}
	}
	kind, test := "", []string(nil)
	switch {
	case h.Disable || len(h.Test) > 0 && h.Test[0] == "NONE":
		kind = "none"
	case len(h.Test) > 0 && h.Test[0] == "CMD-SHELL": // the shell gets further words as its arguments
		kind, test = "cmd", append([]string{"/bin/sh", "-c"}, h.Test[1:]...)
	case len(h.Test) > 0:
		kind, test = "cmd", h.Test[1:]
	}
	if c.service.Mode == "job" {
		return // nothing waits for it to be healthy
	}
	command := slices.Clone(got.GetCommand())
	if len(command) > 0 && len(test) > 0 && h.Test[0] == "CMD-SHELL" && command[0] == "sh" {
		command[0] = "/bin/sh"
	}
	c.same("health", kind+c.words(test), got.GetType()+c.words(command))
	if kind == "none" || kind != got.GetType() {
		return
	}
	times := func(topic string, want *types.Duration, got *durationpb.Duration) {
		if want != nil && *want != 0 {
			c.same("health "+topic, time.Duration(*want), got.AsDuration(), "its own times")
		}
	}
	interval, timeout := h.Interval, h.Timeout
	if usual := types.Duration(30 * time.Second); kind == "cmd" {
		interval, timeout = cmp.Or(interval, &usual), cmp.Or(timeout, &usual)
	}
	times("interval", interval, got.GetInterval())
	times("timeout", timeout, got.GetTimeout())
	times("start_period", h.StartPeriod, got.GetStartPeriod())
	if h.Retries != nil && *h.Retries != 0 {
		c.same("health retries", *h.Retries, got.GetRetries(), "its own times")
	}
}

// container compares the user, and what else decides about a process's rights.
func (c *comparison) container() {
	w, g := c.want, c.task
	if w.Build == nil && g.Build == nil {
		c.same("image", w.Image, g.Image)
	}
	caps := func(all []string) (out []string) {
		for _, name := range all {
			out = append(out, strings.TrimPrefix(strings.ToUpper(name), "CAP_"))
		}
		slices.Sort(out)
		return slices.Compact(out)
	}
	for _, fact := range []struct {
		key       string
		want, got any
	}{
		{"user", w.User, g.User}, {"group_add", w.GroupAdd, g.GroupAdd}, {"working_dir", w.WorkingDir, g.Workdir},
		{"privileged", w.Privileged, g.Privileged}, {"read_only", w.ReadOnly, g.ReadOnly},
		{"cap_add", caps(w.CapAdd), caps(g.CapAdd)}, {"cap_drop", caps(w.CapDrop), caps(g.CapDrop)},
		{"security_opt", w.SecurityOpt, g.SecurityOpt}, {"devices", len(w.Devices), len(g.Devices)},
		{"sysctls", map[string]string(w.Sysctls), g.Sysctls}, {"pid", w.Pid, g.Pid},
	} {
		c.same(fact.key, fact.want, fact.got, fact.key)
	}
	if !swarmTemplate.MatchString(w.Hostname) { // it can only be meant for Swarm
		c.same("hostname", w.Hostname, g.Hostname, "hostname")
	}
}

// resources follows getDeployResources in docker/compose, pkg/compose/create.go: deploy wins over the older keys.
func (c *comparison) resources() {
	w, got := c.want, c.task.Resources
	var limits, reserved types.Resource
	if d := w.Deploy; d != nil {
		limits, reserved = *cmp.Or(d.Resources.Limits, &limits), *cmp.Or(d.Resources.Reservations, &reserved)
	}
	milli := func(cpus float32) int64 { return int64(math.Round(float64(cpus) * 1000)) }
	quota := max(w.CPUQuota, 0) * 1000 / cmp.Or(w.CPUPeriod, 100_000)
	c.same("CPU limit", cmp.Or(milli(float32(limits.NanoCPUs)), milli(w.CPUS), quota, w.CPUCount*1000),
		got.GetCpusLimitMilli(), "cpu_quota")
	c.same("reserved CPUs", milli(float32(reserved.NanoCPUs)), got.GetCpusMilli())
	c.same("memory limit", int64(cmp.Or(limits.MemoryBytes, w.MemLimit)), got.GetMemoryLimit())
	c.same("reserved memory", int64(cmp.Or(reserved.MemoryBytes, w.MemReservation)), got.GetMemory())
	c.same("pids", max(cmp.Or(limits.Pids, w.PidsLimit), 0), got.GetPids())
	c.same("shm_size", int64(w.ShmSize), c.task.ShmSize, "shm_size")
	gpus := ""
	for _, d := range slices.Concat(w.Gpus, reserved.Devices) {
		switch {
		case len(d.IDs) > 0:
			gpus = fmt.Sprint(d.IDs)
		case d.Count > 0:
			gpus = fmt.Sprint(d.Count)
		default:
			gpus = "all"
		}
	}
	c.same("GPUs", gpus, c.task.Gpus, "device_ids", "GPUs", "gpus")
	if c.service.Mode == "replicated" && !c.isSidecar() {
		c.same("replicas", w.GetScale(), c.service.Replicas)
	}
}

func (c *comparison) networks() {
	if strings.HasPrefix(c.want.NetworkMode, "service:") || c.isSidecar() {
		c.same("shares a network", strings.HasPrefix(c.want.NetworkMode, "service:"), c.isSidecar(), "network_mode")
		return
	}
	describe := func(external, internal bool) string {
		return fmt.Sprintf("external: %v, internal: %v", external, internal && !external)
	}
	want, got := map[string]string{}, map[string]string{}
	if mode := c.want.NetworkMode; mode != "" {
		want[mode] = describe(true, false)
	}
	for key, attached := range c.want.Networks {
		n := c.model.Networks[key]
		if n.External {
			key = n.Name
		} else if n.Name != c.model.Name+"_"+key {
			c.same("name of network "+key, n.Name, "", n.Name)
		}
		want[strings.TrimLeft(key, "_.-")] = describe(bool(n.External), n.Internal)
		if attached != nil {
			c.same("address", attached.Ipv4Address, "", "ipv4_address")
		}
	}
	if len(c.task.Networks) == 0 {
		got["default"] = describe(false, false)
	}
	for _, name := range c.task.Networks {
		got[name] = describe(false, false)
		for _, n := range c.stack.Networks {
			if n.Name == name {
				got[name] = describe(n.External, n.Internal)
			}
		}
	}
	if c.want.NetworkMode != "" {
		c.sameSets("network", want, got, "network_mode")
	} else {
		c.sameSets("network", want, got)
	}
}
