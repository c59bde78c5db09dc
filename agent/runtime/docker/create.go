package docker

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/go-connections/nat"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

// request is what Docker is asked to create.
type request struct {
	name   string
	config *container.Config
	host   *container.HostConfig
	net    *network.NetworkingConfig
	more   []attached // networks to connect before the start, beyond the first
}

// hashLength is the length of the hash with which each result of taskfiles.FolderName ends.
const hashLength = 6

// containerName returns a name that shows the task's id. A hash of the cluster and the task makes it unique.
func containerName(cluster, id string) string {
	unique := taskfiles.FolderName(cluster + " " + id)
	readable := strings.ReplaceAll(taskfiles.FolderName(id), "+", "-") // Docker refuses a plus sign
	return "orch-" + readable[:len(readable)-hashLength] + unique[len(unique)-hashLength:]
}

// build turns a task into a request, without its files; networks and volumes are the names that they have on this node.
func (r *Runtime) build(t *task.Task, networks []attached, volumes map[string]string) (*request, error) {
	s := t.Spec
	q := &request{name: containerName(r.cfg.Cluster, t.ID)}
	q.config = &container.Config{
		Image: s.Image, Entrypoint: s.Entrypoint, Cmd: s.Command, User: s.User,
		WorkingDir: s.Workdir, Hostname: s.Hostname, Tty: s.Tty, OpenStdin: s.Stdin, StdinOnce: t.Console,
		Healthcheck: &container.HealthConfig{Test: []string{"NONE"}}, // agent/health runs the checks
		Labels:      map[string]string{},
	}
	if s.StopSignal != api.StopByImage {
		q.config.StopSignal = s.StopSignal
	}
	for k, v := range s.Env {
		q.config.Env = append(q.config.Env, k+"="+v)
	}
	maps.Copy(q.config.Labels, t.Labels)
	maps.Copy(q.config.Labels, map[string]string{
		labelCluster: r.cfg.Cluster, labelNode: r.cfg.Node, labelTask: t.ID, labelVersion: t.Version,
		labelStack: t.Stack, labelService: t.Service, labelSlot: t.Slot,
	})
	if names := borrowed(t); names != "" {
		q.config.Labels[labelBorrows] = names
	}
	q.host = &container.HostConfig{
		RestartPolicy: container.RestartPolicy{Name: container.RestartPolicyDisabled},
		Init:          new(s.Init), CapAdd: s.CapAdd, CapDrop: s.CapDrop, Privileged: s.Privileged,
		GroupAdd: s.GroupAdd, PidMode: container.PidMode(s.Pid), IpcMode: container.IpcMode(s.Ipc),
		Sysctls: s.Sysctls, ShmSize: s.ShmSize, ReadonlyRootfs: s.ReadOnly,
		DNS: s.Dns, DNSSearch: s.DnsSearch, // for networks without the cluster's DNS; see withResolver
		LogConfig: logConfig(s.GetLog()),
	}
	if t.Terminal != nil {
		size := t.Terminal.OrDefault()
		q.host.ConsoleSize = [2]uint{uint(size.Rows), uint(size.Columns)}
	}
	for _, name := range slices.Sorted(maps.Keys(s.ExtraHosts)) {
		q.host.ExtraHosts = append(q.host.ExtraHosts, name+":"+s.ExtraHosts[name])
	}
	err := errors.Join(addResources(q, t), addDevices(q, t), addSecurity(q, t), addPorts(q, t),
		addMounts(q, t, volumes))
	r.addNetworks(q, t, networks)
	r.joinHolder(q, t) // this comes last, because it removes the settings that belong to the holder
	return q, err
}

// logConfig returns the settings of a container's log. Docker's json-file has no size limit unless it is given one.
func logConfig(policy *api.LogPolicy) container.LogConfig {
	if driver := policy.GetDriver(); driver != "" && driver != "json-file" {
		return container.LogConfig{Type: driver, Config: policy.Options}
	}
	options := map[string]string{"max-size": "10m", "max-file": "3"}
	maps.Copy(options, policy.GetOptions())
	return container.LogConfig{Type: "json-file", Config: options}
}

func addResources(q *request, t *task.Task) error {
	if res := t.Spec.Resources; res != nil {
		q.host.NanoCPUs = res.CpusLimitMilli * 1e6
		if res.CpusMilli > 0 {
			const sharesPerCPU, minShares = 1024, 2 // as in the kernel's cpu.shares
			q.host.CPUShares = max(minShares, res.CpusMilli*sharesPerCPU/1000)
		}
		q.host.Memory = res.MemoryLimit
		q.host.MemorySwap = res.MemoryLimit // no swap on top
		q.host.MemoryReservation = res.Memory
		if res.MemoryLimit > 0 { // Docker refuses a reservation above the limit
			q.host.MemoryReservation = min(res.Memory, res.MemoryLimit)
		}
		if res.Pids > 0 {
			q.host.PidsLimit = &res.Pids
		}
	}
	for name, text := range t.Spec.Ulimits {
		u := &container.Ulimit{Name: name}
		soft, hard, both := strings.Cut(text, ":")
		if !both {
			hard = soft
		}
		var err1, err2 error
		u.Soft, err1 = parseUlimit(soft)
		u.Hard, err2 = parseUlimit(hard)
		if err := errors.Join(err1, err2); err != nil {
			return fmt.Errorf("bad ulimit %s=%q: %w", name, text, err)
		}
		q.host.Ulimits = append(q.host.Ulimits, u)
	}
	return nil
}

func parseUlimit(text string) (int64, error) {
	if text == "unlimited" {
		return -1, nil
	}
	return strconv.ParseInt(text, 10, 64)
}

// addSecurity passes security options on; a seccomp profile is a file on
// this node, whose content is what the daemon wants.
func addSecurity(q *request, t *task.Task) error {
	for _, opt := range t.Spec.SecurityOpt {
		if path, ok := strings.CutPrefix(opt, "seccomp="); ok && filepath.IsAbs(path) {
			profile, err := os.ReadFile(path)
			if err != nil {
				return fmt.Errorf("cannot read seccomp profile: %w", err)
			}
			opt = "seccomp=" + string(profile)
		}
		q.host.SecurityOpt = append(q.host.SecurityOpt, opt)
	}
	return nil
}

func addPorts(q *request, t *task.Task) error {
	for _, p := range t.Spec.HostPorts {
		proto := p.Protocol
		if proto != "udp" {
			proto = "tcp"
		}
		port, err := nat.NewPort(proto, strconv.Itoa(int(p.Target)))
		if err != nil {
			return err
		}
		if q.host.PortBindings == nil {
			q.host.PortBindings, q.config.ExposedPorts = nat.PortMap{}, nat.PortSet{}
		}
		q.config.ExposedPorts[port] = struct{}{}
		binding := nat.PortBinding{HostIP: p.HostIp, HostPort: strconv.Itoa(int(p.Port))}
		q.host.PortBindings[port] = append(q.host.PortBindings[port], binding)
	}
	return nil
}

// seconds rounds a duration up, so that a grace period of 100 ms doesn't become an immediate kill.
func seconds(d time.Duration) int { return int((d + time.Second - 1) / time.Second) }
