package examiner

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/state"
)

// ExamineFor returns the present findings. It only asks nodes if that is needed to find the given problem.
func ExamineFor(ctx context.Context, c Cluster, code problem.Code, subject string) ([]problem.Finding, error) {
	ev, err := Gather(ctx, c)
	if err != nil {
		return nil, err
	}
	if code == problem.CodeNetworkFailing && subject != "" {
		ev.Network, err = Networks(ctx, c, []string{subject})
	} else if code == problem.CodeImageMissing {
		ev.Images, err = Images(ctx, c)
	}
	return ev.Examine(), err
}

func gatherAcknowledgements(ctx context.Context, c Cluster, ev *problem.Evidence) error {
	if ev.Info.Cluster.GetVersion() < state.KeepsAcknowledgements {
		return nil
	}
	r, err := call(ctx, c.ListAcknowledgements, &api.ListAcknowledgementsRequest{})
	ev.Acknowledgements = r.Acknowledgements
	return err
}

// acknowledgedSubjects returns the subjects of the acknowledged problems that have a code. Checks that take turns put
// these first, because an acknowledgement is deleted unless the leader finds its problem within problem.Notice.
func acknowledgedSubjects(v state.View, code problem.Code) (ids []string) {
	for _, a := range v.Acknowledgements() {
		if problem.Code(a.Code) == code {
			ids = append(ids, a.Subject)
		}
	}
	return ids
}

// acknowledgementsToJudge leaves out those of failed jobs that are running again. Such a job has no finding, but only
// the end of its run shows whether its problem is over.
func acknowledgementsToJudge(v state.View) (all []*api.Acknowledgement) {
	for _, a := range v.Acknowledgements() {
		isOfService := problem.Kind(a.SubjectKind) == problem.KindService
		if !isOfService || !isRunningAfterFailure(v.Service(a.Subject)) {
			all = append(all, a)
		}
	}
	return all
}

// isRunningAfterFailure reports whether a service, which may be nil, is a job that runs after a run that has failed.
func isRunningAfterFailure(job *api.Service) bool {
	ended := job.GetEndedRuns()
	return len(ended) > 0 && ended[len(ended)-1].Outcome == api.OutcomeFailed && state.ActiveRun(job) != nil
}

// deleteAcknowledgements deletes rows that have lapsed. If that fails, the next round finds them again.
func (l *Loop) deleteAcknowledgements(ctx context.Context, lapsed []*api.Acknowledgement) {
	if len(lapsed) == 0 {
		return
	}
	limited, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	change := &api.Command_ChangeAcknowledgements{ChangeAcknowledgements: &api.ChangeAcknowledgements{Delete: lapsed}}
	_, err := l.Store.Propose(limited, &api.Command{Time: timestamppb.Now(), Kind: change})
	if err != nil && ctx.Err() == nil {
		l.Logger.Warn("cannot delete acknowledgements that no longer hold", "error", err)
	}
}
