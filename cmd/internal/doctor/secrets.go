package doctor

import (
	"context"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/state"
)

// fetchSecretNotes gets the notes on values that are meant for a stack, once stacks can have their own.
func (p *clusterStatus) fetchSecretNotes(ctx context.Context, client clients.Cluster) error {
	if p.info.Cluster.GetVersion() < state.OwnsSecrets {
		return nil
	}
	r, err := client.ListSecrets(ctx, connect.NewRequest(&api.ListSecretsRequest{}))
	if err != nil {
		return err
	}
	for _, s := range r.Msg.Secrets {
		if s.Note != "" {
			p.secretNotes = append(p.secretNotes, s.Note)
		}
	}
	return nil
}
