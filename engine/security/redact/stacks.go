package redact

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
)

// idFields has the field with the id of a message's subject, which starts with the name of a stack and a slash. Other
// messages belong to the stack in their field `stack`, or else to their parent message's stack.
var idFields = map[protoreflect.Name]protoreflect.Name{
	"Backup": "subject", "BackupRun": "subject", "BackupStatus": "subject", "BackupWork": "subject",
	"Consumer": "service", "Explanation": "service", "Guest": "network", "JobStatus": "id", "LogLine": "task_id",
	"NetworkMember": "id", "PlannedTask": "slot", "Rollout": "service_id", "RolloutStatus": "service",
	"RouteStatus": "service", "ServiceHistory": "service", "ServiceTraffic": "service", "Shortage": "service",
	"Symptom": "service", "Task": "id", "TaskSummary": "id", "TaskUsage": "task_id", "VersionTraffic": "service",
	"Volume": "id", "VolumeRisk": "id", "VolumeStatus": "id",
}

// idLists has the fields that list such ids, or that are maps with such keys, by message.
var idLists = map[protoreflect.Name]string{
	"Finding": "services", "ListTasksResponse": "images marks", "NodeCleanup": "tasks", "SecretValue": "services",
}

// mixedFields has the fields that tell of several stacks in a form that can't be filtered, by message.
var mixedFields = map[protoreflect.Name]string{
	"ImagePrune": "on_nodes", "ImagePusher": "stacks", "ListImagesResponse": "pulled",
	"ListNodeRisksResponse": "advice", "ListNodesResponse": "advice", "NodeRisk": "sites",
	"RouteSettings": "maintenance", "RuntimeFacts": "networks volumes",
	"SecretRotation": "stacks pending", "SecretRotationStatus": "refusals", "SecretValue": "released_in note webhooks",
}

// stackOf returns the stack that a message says it is about, or "".
func stackOf(m protoreflect.Message) string {
	switch m := m.Interface().(type) {
	case *api.ListedImage:
		return m.Image.GetStack()
	case *api.NetworkStatus:
		return m.Network.GetStack()
	case *api.BackupRunStatus:
		return stackOfID(m.Run.GetSubject())
	case *api.Consumer:
		if m.Service == "" {
			return stackOfID(m.Name) // a volume that no service uses
		}
	}
	fields := m.Descriptor().Fields()
	if f := fields.ByName("stack"); f != nil && f.Kind() == protoreflect.StringKind {
		return m.Get(f).String()
	}
	if f := fields.ByName(idFields[m.Descriptor().Name()]); f != nil {
		return stackOfID(m.Get(f).String())
	}
	return ""
}

func stackOfID(id string) string {
	if stack, _, hasStack := strings.Cut(id, "/"); hasStack {
		return stack
	}
	return ""
}

// StacksOfRequest returns the stacks that a request is about.
func StacksOfRequest(request proto.Message) (stacks []string) {
	switch r := request.(type) {
	case *api.FindImagesRequest:
		return []string{r.Spec.GetName()}
	case *api.RestoreVolumeRequest: // its volume may be the name of a stack
		from, _, _ := strings.Cut(r.Volume, "/")
		return []string{from, cmp.Or(stackOfID(r.As), from)}
	}
	for f, v := range request.ProtoReflect().Range {
		if f.Kind() != protoreflect.StringKind || f.IsList() {
			continue
		}
		switch f.Name() {
		case "stack":
			stacks = append(stacks, v.String())
		case "id", "job", "service", "subject", "task", "volume":
			if stack := stackOfID(v.String()); stack != "" {
				stacks = append(stacks, stack)
			}
		}
	}
	return stacks
}

// OnlyStacks returns a message without its parts about stacks that maySee refuses. If that is all of it, it returns the
// refusal. The name "" stands for the whole cluster.
func OnlyStacks(m proto.Message, maySee func(stack string) error) (proto.Message, error) {
	if err := checkVisible(m.ProtoReflect(), maySee); err != nil {
		return nil, err
	}
	m = proto.Clone(m)
	dropOthers(m.ProtoReflect(), maySee)
	return m, nil
}

func checkVisible(m protoreflect.Message, maySee func(string) error) error {
	stack := stackOf(m)
	switch m.Interface().(type) {
	case *api.Event, *api.GetMetricsResponse:
		return maySee(stack) // the cluster's events and metrics may mention any stack
	}
	if stack == "" {
		return nil
	}
	return maySee(stack)
}

func dropOthers(m protoreflect.Message, maySee func(string) error) {
	isIn := func(table map[protoreflect.Name]string, f protoreflect.FieldDescriptor) bool {
		return slices.Contains(strings.Fields(table[m.Descriptor().Name()]), string(f.Name()))
	}
	isVisibleID := func(id protoreflect.Value) bool { return maySee(stackOfID(id.String())) == nil }
	isVisible := func(child protoreflect.Value) bool { return checkVisible(child.Message(), maySee) == nil }
	for f, v := range m.Range {
		switch {
		case isIn(mixedFields, f):
			m.Clear(f)
			continue
		case isIn(idLists, f) && f.IsMap():
			for id := range v.Map().Range {
				if !isVisibleID(id.Value()) {
					v.Map().Clear(id)
				}
			}
		case isIn(idLists, f):
			keepOnly(v.List(), isVisibleID)
		case f.IsMap() || f.Message() == nil:
			// Nothing in it names a stack, except the messages of a map, which follow.
		case f.IsList():
			keepOnly(v.List(), isVisible)
		case !isVisible(v):
			m.Clear(f)
			continue
		}
		eachChild(m, f, func(child protoreflect.Message) { dropOthers(child, maySee) })
	}
}

func keepOnly(list protoreflect.List, keep func(protoreflect.Value) bool) {
	kept := 0
	for i := range list.Len() {
		if element := list.Get(i); keep(element) {
			list.Set(kept, element)
			kept++
		}
	}
	list.Truncate(kept)
}
