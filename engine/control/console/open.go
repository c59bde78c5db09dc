// Package console decides what the task of `orch console` gets of its service, where it runs, and when the cluster ends
// it. It is pure.
package console

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// consoleSet is the command set since which agents know consoles. An older one would start the service's own command.
const consoleSet = 12

// Open returns the command that starts a console, without its number and operator. s is the service's specification in
// the release that the operator has chosen, or else its stable one (see Declared). The notes say what the console
// lacks.
func Open(v state.View, svc *api.Service, s *api.ServiceSpec) (c *api.StartConsole, notes []string, err error) {
	if err := checkAvailable(v, svc.Stack, s); err != nil {
		return nil, nil, err
	}
	task, notes := taskOf(s.Task)
	r := request(v, svc, s, task)
	// The last site allows any node, so if all of them fail, its reason covers the whole cluster.
	var d schedule.Decision
	for _, candidate := range candidateSites(v, svc, s.Task) {
		r.Pin = candidate.node
		d = schedule.Place(v, []schedule.Request{r})[0]
		if d.Node == "" {
			continue
		}
		c = &api.StartConsole{ServiceId: svc.Id, SlotId: candidate.slot, NodeId: d.Node, Task: task}
		if svc.Spec.Mode == api.ModeGlobal { // its slots are named after their nodes
			c.SlotId = state.SlotID(svc.Id, v.Node(d.Node).Name)
		}
		return c, append(notes, addMounts(v, c, s.Task)...), nil
	}
	return nil, nil, errors.New(phrase.Text(d.Reason))
}

// taskOf returns a copy of a service's task without the parts that serve traffic or compete with its other tasks. It
// has no mounts yet.
func taskOf(declared *api.TaskSpec) (t *api.TaskSpec, notes []string) {
	t = proto.CloneOf(declared)
	for _, s := range t.Sidecars {
		notes = append(notes, fmt.Sprintf("sidecar %q is not started", s.Name))
	}
	t.Sidecars = nil
	t.Mounts = nil
	t.HostPorts = nil
	t.Health = nil
	t.Liveness = nil
	t.Roles = nil
	t.Log = nil
	t.Hostname = ""                 // Docker's DNS would resolve it
	if r := t.Resources; r != nil { // a console reserves no room
		r.CpusMilli = 0
		r.Memory = 0
	}
	if reserved, _ := spec.GPUs(t); reserved > 0 {
		t.Gpus = ""
		notes = append(notes, "the GPUs are left out: they are reserved for the service's tasks")
	}
	t.Devices = nil
	for _, d := range declared.Devices {
		if spec.WhyExclusive(&api.TaskSpec{Devices: []string{d}}) == "" {
			t.Devices = append(t.Devices, d)
		} else {
			notes = append(notes, fmt.Sprintf("device %s is left out: only one task may use it", d))
		}
	}
	// A console keeps the files with which it has started, and reloads none.
	for _, f := range slices.Concat(t.Secrets, t.Configs) {
		f.OnChange = ""
	}
	return t, notes
}

// request returns the scheduler's request for a console. Of the service's placement, only the constraints apply.
func request(v state.View, svc *api.Service, s *api.ServiceSpec, task *api.TaskSpec) schedule.Request {
	placement := &api.Placement{Constraints: s.Placement.GetConstraints()}
	// The made-up service id keeps the scheduler from counting the console among the service's replicas.
	r := schedule.Request{
		Task: &api.Task{}, Spec: task, Stack: v.FindDeclaringStack(svc, s.Task),
		Service: &api.Service{Id: svc.Id + state.ConsoleSuffix, Spec: &api.ServiceSpec{Placement: placement}},
		Unfit: func(node string) *api.Phrase {
			if state.AgentSet(v.Node(node)) < consoleSet {
				return phrase.HasOlderOrch("consoles")
			}
			return nil
		},
	}
	for _, name := range task.Networks {
		if v.Network(state.NetworkID(svc.Stack, name)) != nil { // only orch's own networks have rows
			r.Networked = true
		} else {
			r.ExternalNetworks = append(r.ExternalNetworks, name)
		}
	}
	return r
}

// site is a node for a console, and the slot whose placeholders and data it gets there. Both are ids; without a node,
// any will do.
type site struct{ slot, node string }

// candidateSites returns where a console may run, best first: with the service's data, beside a task that has its
// image, and finally anywhere.
func candidateSites(v state.View, svc *api.Service, task *api.TaskSpec) (all []site) {
	seen := map[string]bool{}
	add := func(slot, node string) {
		if node != "" && !seen[node] {
			seen[node] = true
			all = append(all, site{slot, node})
		}
	}
	slots := v.SlotsOf(svc.Id)
	defaultSlot := state.SlotID(svc.Id, v.WakingKey(svc.Id)) // the first slot with data, or slot 1
	state.SortSlots(slots)
	// The nodes that slots are bound to, regular slots first.
	for _, s := range slots {
		if state.IsRegular(s) {
			add(s.Id, s.NodeId)
		}
	}
	for _, s := range slots {
		add(s.Id, s.NodeId)
	}
	// Other nodes with a copy of its data.
	stack := v.FindDeclaringStack(svc, task)
	for _, d := range spec.DataOf(stack, spec.FoldersOf(stack), svc.Name, task) {
		for _, row := range v.Copies(api.VolumeID(svc.Stack, d.Name)) {
			if !row.InTrash() {
				add(defaultSlot, row.NodeId)
			}
		}
	}
	// The nodes of its latest tasks, which have the image.
	for _, s := range slots {
		add(s.Id, state.Latest(v.TasksIn(s.Id)).GetNodeId())
	}
	return append(all, site{slot: defaultSlot})
}
