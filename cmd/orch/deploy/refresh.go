package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/eval"
)

// keepsScripts is the command set since which engines know --refresh, and keep the deployed scripts without it.
const keepsScripts = 13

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

// releasedPostgres is the hash of the only postgres() that was released before engines kept scripts.
const releasedPostgres = "1d9b8bae605bde813b8d9213951a340dc47ee0dabcbd08fa6780026781ca4733"

// keepReleasedLibrary gives a bundle the postgres() that its stack was deployed with, if the engines would otherwise
// restart the database for a newer one.
func keepReleasedLibrary(ctx context.Context, client clients.Cluster, r *eval.Result) error {
	isPostgres := func(f *api.BundleFile) bool { return strings.HasPrefix(f.Path, spec.LibraryPrefix+"postgres") }
	if client == nil || !slices.ContainsFunc(r.Bundle.Files, isPostgres) {
		return nil
	}
	if isOld, err := hasOldEngines(ctx, client); !isOld {
		return err
	}
	was, err := clients.Call(ctx, client.GetPlaybook, &api.GetPlaybookRequest{Stack: r.Spec.Name})
	if code := connect.CodeOf(err); code == connect.CodeNotFound || code == connect.CodePermissionDenied {
		return nil
	} else if err != nil {
		return fmt.Errorf("cannot find out how stack %s is deployed: %w", r.Spec.Name, err)
	}
	files := slices.DeleteFunc(was.Bundle.GetFiles(), func(f *api.BundleFile) bool { return !isPostgres(f) })
	if eval.BundleHash(&api.Bundle{Files: files}) == releasedPostgres { // its deployer may have sent other code
		r.Bundle.Files = append(slices.DeleteFunc(r.Bundle.Files, isPostgres), files...)
		slices.SortFunc(r.Bundle.Files, func(a, b *api.BundleFile) int { return strings.Compare(a.Path, b.Path) })
		r.Bundle.Hash = eval.BundleHash(r.Bundle)
	}
	return nil
}
