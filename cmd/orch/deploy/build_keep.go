package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/eval"
)

// withKeptParams returns the stack that an engine evaluates for `orch run --keep`, as far as its builds go: their
// arguments may come from the parameters of the current release.
func withKeptParams(ctx context.Context, client clients.Cluster, r *eval.Result) (*api.StackSpec, error) {
	if len(spec.Builds(r.Spec)) == 0 {
		return r.Spec, nil
	}
	kept, _, err := evaluateKept(ctx, client, r)
	if err != nil {
		return nil, err
	}
	return kept, checkKeptBuilds(r.Spec, kept)
}

// evaluateKept returns the stack that an engine evaluates for `orch run --keep`, and its parameters as JSON.
func evaluateKept(ctx context.Context, client clients.Cluster, r *eval.Result) (*api.StackSpec, string, error) {
	list, err := clients.Call(ctx, client.ListReleases, &api.ListReleasesRequest{Stack: r.Spec.Name})
	if connect.CodeOf(err) == connect.CodeNotFound {
		return r.Spec, r.ParamsJSON, nil
	} else if err != nil {
		return nil, "", err
	}
	params, err := keptParams(list.Releases, r.ParamsJSON)
	if err != nil {
		return nil, "", err
	}
	kept, _, err := eval.Sandbox{}.Evaluate(ctx, r.Bundle, params)
	if err != nil {
		return nil, "", cli.Exit(2, err.Error())
	}
	return kept, params, nil
}

// currentRelease returns the newest release or, if it has ended without success, the newest that succeeded, as package
// draft does. releases has the newest first. It returns nil if there is none.
func currentRelease(releases []*api.Release) *api.Release {
	if len(releases) == 0 {
		return nil
	}
	stable := slices.IndexFunc(releases, func(r *api.Release) bool { return r.Outcome == api.OutcomeSucceeded })
	if releases[0].Outcome != "" && stable >= 0 {
		return releases[stable]
	}
	return releases[0]
}

// keptParams completes the given parameters with those of the current release.
func keptParams(releases []*api.Release, given string) (string, error) {
	if len(releases) == 0 {
		return given, nil
	}
	current := currentRelease(releases)
	all := map[string]json.RawMessage{}
	for _, text := range []string{current.ParamsJson, given} {
		var params map[string]json.RawMessage
		if err := json.Unmarshal([]byte(text), &params); err != nil && text != "" {
			return "", fmt.Errorf("cannot read the parameters of release %d: %w", current.Number, err)
		}
		maps.Copy(all, params)
	}
	text, err := json.Marshal(all)
	return string(text), err
}

// checkKeptBuilds returns an error if the parameters from a cluster change which files a build reads on this machine,
// or which program it runs. Whoever may deploy a stack can set those parameters.
func checkKeptBuilds(own, kept *api.StackSpec) error {
	// access returns a build without the fields that those parameters are free to change.
	access := func(b *api.BuildSpec) *api.BuildSpec {
		b = proto.CloneOf(b)
		b.Args = nil
		b.Target = ""
		b.Platforms = nil
		return b
	}
	allowed := map[string]bool{}
	for _, b := range spec.Builds(own) {
		allowed[spec.Hash(access(b.Spec))] = true
	}
	for _, b := range spec.Builds(kept) {
		if !allowed[spec.Hash(access(b.Spec))] {
			return cli.Exit(1, fmt.Sprintf("orch: nothing was changed: with the stack's current parameters, %s of %s "+
				"would use other files, images, caches or commands of this machine.\nPass those parameters yourself "+
				"with --set; `orch stack playbook %s` shows them.",
				spec.BuildName(b.Spec), b.Services[0].Name, own.Name))
		}
	}
	return nil
}
