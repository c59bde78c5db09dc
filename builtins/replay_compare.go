package builtins

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

// sameRequest reports whether two ops request the same. The slots of a group are
// part of the engine's result, not of the request.
func sameRequest(a, b *api.Op) bool {
	return a.Kind == b.Kind && a.Order == b.Order && a.Group == b.Group && a.Text == b.Text && a.Policy == b.Policy &&
		a.During == b.During && a.Mirror == b.Mirror && slices.Equal(a.Methods, b.Methods) &&
		a.Count == b.Count && a.MaxFailed == b.MaxFailed && a.FailLimit == b.FailLimit &&
		sameDuration(a.Duration, b.Duration) && sameDuration(a.Interval, b.Interval) &&
		(a.Timeout == nil) == (b.Timeout == nil) && sameDuration(a.Timeout, b.Timeout) &&
		(!namesSlots(a) || sameSlots(a.Slots, b.Slots)) && sameProbe(a.Probe, b.Probe)
}

func namesSlots(op *api.Op) bool {
	return op.Group == "" && (op.Kind == api.OpReplace || op.Kind == api.OpWaitHealthy)
}

func sameDuration(a, b *durationpb.Duration) bool { return a.AsDuration() == b.AsDuration() }

func sameSlots(a, b []string) bool {
	return slices.Equal(a, b) || slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

func sameProbe(a, b *api.Probe) bool {
	return (a == nil) == (b == nil) && (a == nil || proto.Equal(plainProbe(a), plainProbe(b)))
}

func plainProbe(p *api.Probe) *api.Probe {
	p = proto.CloneOf(p)
	p.Origin = ""
	return p
}
