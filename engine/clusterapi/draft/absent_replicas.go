package draft

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/state/presence"
)

// CheckNewReplicas returns an error if a draft adds a replica to a service, and that replica needs an absent node.
func (b *Builder) CheckNewReplicas(ctx context.Context, d *Draft) error {
	why, err := b.newReplicaNeedingAbsent(ctx, d)
	if why == "" {
		return err
	}
	return refuseForAbsence(why)
}

// newReplicaNeedingAbsent returns which service can't get the replicas that a draft adds, and why, or "".
func (b *Builder) newReplicaNeedingAbsent(ctx context.Context, d *Draft) (string, error) {
	v := b.View()
	growing := filter(v.ServicesOf(d.Release.Stack), func(svc *api.Service) bool {
		return serviceIn(d.Release, svc.Name).GetReplicas() > svc.Spec.Replicas
	})
	if len(growing) == 0 || d.KeepStopped || !hasAbsentNode(v, d.Release.Spec) {
		return "", nil
	}
	limited, cancel := context.WithTimeout(ctx, simulationTimeout)
	defer cancel()
	_, tasks, after, err := simulate.Ahead(limited, v, proto.CloneOf(d.put()), b.Strategy, time.Now())
	if limited.Err() != nil && ctx.Err() == nil {
		return "", nil // as in simulateRollouts, the release then reports any problem itself
	}
	if err != nil {
		return "", err
	}
	for _, svc := range growing {
		for _, t := range tasks {
			isNewReplica := strings.HasPrefix(t.Slot, svc.Id+".") && !state.IsRegular(v.Slot(t.Slot))
			if !isNewReplica || t.Reason == "" {
				continue
			}
			declared := serviceIn(d.Release, svc.Name)
			why := cmp.Or(
				absenceInWait(after, declared, t.Slot),
				absenceOfAllFitting(v, declared),
				dependencyNeedingAbsent(v, d.asReleased(svc)),
			)
			if why != "" {
				return fmt.Sprintf("%s can't be scaled up, as %s", svc.Id, why), nil
			}
		}
	}
	return "", nil
}

// absenceInWait names the absent node that the task of a slot waits for, such as the one with its data, or returns "".
func absenceInWait(v state.View, svc *api.ServiceSpec, slotID string) string {
	task := state.Latest(v.TasksIn(slotID))
	if !state.Wanted(task) {
		return ""
	}
	if n := v.NodeNamed(phrase.ObstacleOf(task.Wait.GetReasonPhrase()).Node); n != nil {
		if absence := presence.Check(v, n.Id, presence.ToStart(svc)); absence != nil {
			return describeNeed(v.Slot(slotID), absence)
		}
	}
	return ""
}

// absenceOfAllFitting names the nodes that a service may run on if all of them are absent, and otherwise returns "".
func absenceOfAllFitting(v state.View, svc *api.ServiceSpec) string {
	var fitting []string
	for _, n := range v.Nodes() {
		if spec.CanRun(svc, n) {
			fitting = append(fitting, n.Id)
		}
	}
	present, absent := presence.Split(v, fitting, presence.ToStart(svc))
	if len(present) > 0 || len(absent) == 0 {
		return ""
	}
	return presence.Describe(absent) + ", and no other node fits"
}
