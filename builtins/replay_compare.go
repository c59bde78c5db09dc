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
	return a.Kind == b.Kind && sameTarget(a, b) && sameOptions(a, b) && sameTiming(a, b) && sameProbe(a.Probe, b.Probe)
}

func sameTarget(a, b *api.Op) bool {
	if namesSlots(a) && !sameSlots(a.Slots, b.Slots) {
		return false
	}
	return a.Group == b.Group
}

func sameOptions(a, b *api.Op) bool {
	sameTexts := a.Order == b.Order && a.Text == b.Text && a.Policy == b.Policy
	sameCounts := a.Count == b.Count && a.MaxFailed == b.MaxFailed && a.FailLimit == b.FailLimit
	sameMirroring := a.Mirror == b.Mirror && slices.Equal(a.Methods, b.Methods)
	return sameTexts && sameCounts && sameMirroring
}

func sameTiming(a, b *api.Op) bool {
	if (a.Timeout == nil) != (b.Timeout == nil) {
		return false // sameDuration can't tell timeout = None from "0s"
	}
	return a.During == b.During && sameDuration(a.Timeout, b.Timeout) &&
		sameDuration(a.Duration, b.Duration) && sameDuration(a.Interval, b.Interval)
}

// namesSlots reports whether the strategy lists the op's slots. In other ops, the engine fills them in.
func namesSlots(op *api.Op) bool {
	return op.Group == "" && (op.Kind == api.OpReplace || op.Kind == api.OpWaitHealthy)
}

func sameDuration(a, b *durationpb.Duration) bool { return a.AsDuration() == b.AsDuration() }

func sameSlots(a, b []string) bool {
	return slices.Equal(a, b) || slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

func sameProbe(a, b *api.Probe) bool {
	if a == nil || b == nil {
		return a == b
	}
	return proto.Equal(probeWithoutOrigin(a), probeWithoutOrigin(b))
}

func probeWithoutOrigin(p *api.Probe) *api.Probe {
	p = proto.CloneOf(p)
	p.Origin = ""
	return p
}
