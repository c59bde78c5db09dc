package deploy

import (
	"context"
	"errors"
	"fmt"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/spec"
)

// keepsScripts is the command set since which engines know --refresh, and keep the deployed scripts without it.
const keepsScripts = 13

// hasOldEngines reports whether the cluster's command set is older than keepsScripts. It is false after an error.
func hasOldEngines(ctx context.Context, client clients.Cluster) (bool, error) {
	info, err := clients.Call(ctx, client.Info, &api.InfoRequest{})
	return err == nil && info.Cluster.GetVersion() < keepsScripts, err
}

// checkRefresh returns an error if --refresh would have no effect.
func (f buildFlags) checkRefresh(ctx context.Context, client clients.Cluster, stack *api.StackSpec) error {
	if f.refresh == nil {
		return nil
	}
	for _, name := range f.refresh {
		if spec.Find(stack.Services, name) == nil {
			return cli.Exit(2, fmt.Sprintf("orch: --refresh needs the name of a service, such as web, but the "+
				"playbook has none named %q", name))
		}
	}
	isOld, err := hasOldEngines(ctx, client)
	if isOld {
		return errors.New("--refresh needs a newer orch on the cluster: `orch upgrade` installs it")
	}
	return err
}
