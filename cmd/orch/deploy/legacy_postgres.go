// Legacy: clusters of 0.1.0, whose engines don't keep the scripts that a database was deployed with.

package deploy

import (
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/eval"
)

// releasedPostgres is the hash of the only postgres() that was released before engines kept scripts.
const releasedPostgres = "1d9b8bae605bde813b8d9213951a340dc47ee0dabcbd08fa6780026781ca4733"

// keepReleasedLibrary gives a bundle the postgres() that its stack was deployed with, if the engines would otherwise
// restart the database for a newer one.
func keepReleasedLibrary(cmd *cobra.Command, client clients.Cluster, r *eval.Result) error {
	ctx := cmd.Context()
	isPostgres := func(f *api.BundleFile) bool { return strings.HasPrefix(f.Path, spec.LibraryPrefix+"postgres") }
	if client == nil || !slices.ContainsFunc(r.Bundle.Files, isPostgres) {
		return nil
	}
	if isOld, err := hasOldEngines(ctx, client); !isOld {
		return err
	}
	deployed, err := clients.Call(ctx, client.GetPlaybook, &api.GetPlaybookRequest{Stack: r.Spec.Name})
	switch {
	case connect.CodeOf(err) == connect.CodeNotFound:
		return nil
	case connect.CodeOf(err) == connect.CodePermissionDenied:
		cmd.PrintErrf("warning: the database of stack %s may be restarted for this orch's newer postgres(), because "+
			"the engines are too old to keep its scripts, and you may not read its deployed playbook: to avoid that, "+
			"have an admin run `orch upgrade` first\n", r.Spec.Name)
		return nil
	case err != nil:
		return fmt.Errorf("cannot find out how stack %s is deployed: %w", r.Spec.Name, err)
	}
	files := slices.DeleteFunc(deployed.Bundle.GetFiles(), func(f *api.BundleFile) bool { return !isPostgres(f) })
	// The hash is checked because whoever deployed the stack may have sent other code under the library's name.
	if eval.BundleHash(&api.Bundle{Files: files}) == releasedPostgres {
		r.Bundle.Files = append(slices.DeleteFunc(r.Bundle.Files, isPostgres), files...)
		slices.SortFunc(r.Bundle.Files, func(a, b *api.BundleFile) int { return strings.Compare(a.Path, b.Path) })
		r.Bundle.Hash = eval.BundleHash(r.Bundle)
	}
	return nil
}
