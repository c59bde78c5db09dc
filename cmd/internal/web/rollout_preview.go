package web

import (
	"context"
	"fmt"
	"slices"
	"time"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

const (
	// previewEvery is the shortest time between two previews of a rollout that advances. Each is a simulation.
	previewEvery = 3 * time.Second
	// previewLife is the time between two previews of one that stays at its step.
	previewLife = time.Hour
)

// rolloutPreview has the coming ops of a rollout.
type rolloutPreview struct {
	recent[api.PreviewRolloutResponse]
	past int // the length of the journal at the time
}

func (p *rolloutPreview) update(ctx context.Context, c clients.Cluster, r *api.Rollout) {
	if !isRolloutOpen(r) {
		*p = rolloutPreview{}
		return
	}
	life := previewLife
	if p.past != len(r.Journal) || p.err != nil {
		life = previewEvery
	}
	course := fmt.Sprint(r.Id, " ", r.Generation, " ", r.Outcome)
	p.refresh(ctx, course, life, func(ctx context.Context) (*api.PreviewRolloutResponse, error) {
		p.past = len(r.Journal)
		return clients.Call(ctx, c.PreviewRollout, &api.PreviewRolloutRequest{Service: r.ServiceId})
	})
}

// after returns the ops that follow a rollout's journal, and a sentence if there is more to say about its future.
func (p *rolloutPreview) after(r *api.Rollout) (coming []*api.Op, outlook string) {
	switch {
	case p.err != nil:
		return nil, "The coming steps are unknown: " + clients.Explain(p.err)
	case p.response.GetRollout() != r.Id:
		return nil, ""
	case p.response.Restarts:
		return nil, "When it continues, it starts again at the first step."
	case p.response.Outcome == "":
		outlook = "More steps may follow: " + p.response.Reason + "."
	}
	// The preview is cached, so some of its ops may have reached the journal since. They would be shown twice.
	isPast := func(op *api.Op) bool { return op.Seq < uint64(len(r.Journal)) }
	return slices.DeleteFunc(slices.Clone(p.response.Ops), isPast), outlook
}
