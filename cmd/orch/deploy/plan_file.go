package deploy

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"orch/cmd/internal/build"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/redact"
	"orch/engine/spec"
	"orch/internal/atomicfile"
	"orch/internal/shellwords"
	"orch/internal/sizelimit"
	"orch/playbooks/eval"
)

// planFile is the file that `orch plan --out` writes for `orch run --plan`. It includes the sources of the playbook, so
// that later changes to them don't matter.
type planFile struct {
	Format  int             `json:"format"`
	Cluster string          `json:"cluster"` // id
	Plan    json.RawMessage `json:"plan"`
	Bundle  []byte          `json:"bundle"` // protobuf
	Dir     string          `json:"dir"`    // of the playbook, where secrets may have their files
	// Compose names the Compose projects that the playbook reads, which have values of secrets.
	Compose []language.ProjectFile `json:"compose,omitempty"`
	// Source is outside Plan, where earlier versions refuse unknown fields.
	Source *api.Source `json:"source,omitempty"`
	Prune  []string    `json:"prune,omitempty"` // as in api.ApplyRequest
	// Checkout is where the plan was made, which the deployment may not be.
	Checkout *api.Checkout `json:"checkout,omitempty"`
}

const planFormat = 1

// writePlan saves a plan for a playbook in a folder, which was evaluated as r. The file holds no values of secrets,
// but its bundle has the files of all configs.
func writePlan(
	path, cluster, dir string, p *api.Plan, r *language.Evaluated, checkout *api.Checkout, prune []string,
) error {
	plan, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(planToSave(p, r))
	if err != nil {
		return err
	}
	bundle, err := proto.Marshal(r.Bundle)
	if err != nil {
		return err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	file := planFile{
		Format: planFormat, Cluster: cluster, Plan: plan, Bundle: bundle, Dir: dir, Source: p.Source, Prune: prune,
		Checkout: checkout,
	}
	if len(r.Projects.Secrets) > 0 {
		file.Compose = r.Projects.Files
	}
	text, err := json.MarshalIndent(file, "", "  ")
	if err != nil {
		return err
	}
	if err := atomicfile.WriteOutputFile(path, append(text, '\n'), 0o600); err != nil {
		return fmt.Errorf("cannot save the plan: %w", err)
	}
	return nil
}

// planToSave returns a copy of a plan without what its deployment doesn't need.
func planToSave(p *api.Plan, r *language.Evaluated) *api.Plan {
	p = redact.Fields(p) // the bundle lacks the values that the stack has now
	p.ParamsJson = r.ParamsJSON
	// The engine evaluates the bundle again and compares hashes, so only the sources of secrets are needed. They may
	// be commands, so they come from this machine's evaluation and never from the cluster's response.
	p.Spec = &api.StackSpec{Secrets: r.Spec.Secrets}

	// An earlier orch refuses a plan with fields that it doesn't know, so those that only inform are left out.
	p.Source = nil
	p.BaseSource = nil
	for _, c := range p.Changes {
		c.Kept = false
	}
	// Services that would start without their data stay in: an orch that can't ask about them should refuse the plan.
	p.Detached = draft.EmptyStarts(p.Detached)
	return p
}

// maxPlan is the maximum size of a saved plan, in bytes. It has room for the largest bundle and specification.
const maxPlan = 512 << 20

// readPlan reads a file that writePlan wrote.
func readPlan(path string) (f *planFile, p *api.Plan, b *api.Bundle, err error) {
	unreadable := func(err error) error { return cli.Exit(2, "orch: cannot read the plan: "+err.Error()) }
	file, err := os.Open(path)
	if err != nil {
		return nil, nil, nil, unreadable(err)
	}
	defer file.Close()
	invalid := func(why string) error {
		return cli.Exit(2, fmt.Sprintf("orch: %s is not a plan of this version of orch (%s): "+
			"create one with `orch plan PLAYBOOK --out %s`", path, why, shellwords.Quote(path)))
	}
	f = &planFile{}
	// A decoder stops at the first byte that isn't JSON.
	in := json.NewDecoder(sizelimit.Limit{Max: maxPlan, Hint: sizelimit.Text.Hint}.Reader(path, file))
	switch err := in.Decode(f); {
	case errors.As(err, new(*sizelimit.Error)), errors.As(err, new(*os.PathError)):
		return nil, nil, nil, unreadable(err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return nil, nil, nil, invalid("unexpected end of JSON input")
	case err != nil:
		return nil, nil, nil, invalid(err.Error())
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return nil, nil, nil, invalid("there is unexpected data after its end")
	}
	if f.Format != planFormat {
		return nil, nil, nil, invalid(fmt.Sprintf("format %d", f.Format))
	}
	p, b = &api.Plan{}, &api.Bundle{}
	if err := protojson.Unmarshal(f.Plan, p); err != nil {
		return nil, nil, nil, invalid(err.Error())
	}
	if err := proto.Unmarshal(f.Bundle, b); err != nil {
		return nil, nil, nil, invalid(err.Error())
	}
	if p.Hash == "" || b.Hash != p.BundleHash || eval.BundleHash(b) != b.Hash {
		return nil, nil, nil, invalid("it was changed or truncated")
	}
	return f, p, b, nil
}

// planRequest returns the request that deploys exactly the plan of --plan, and the name of its stack. r is the
// playbook that was given with it, or nil; it must be the one that was planned.
func (o *runOptions) planRequest(
	cmd *cobra.Command, client clients.Cluster, r *language.Evaluated,
) (*api.ApplyRequest, string, error) {
	f, p, b, err := readPlan(o.plan)
	if err != nil {
		return nil, "", err
	}
	info, err := clients.Call(cmd.Context(), client.Info, &api.InfoRequest{})
	if err != nil {
		return nil, "", err
	}
	if id := info.Cluster.GetId(); id != f.Cluster {
		return nil, "", cli.Exit(1, fmt.Sprintf(
			"orch: the plan in %s was made for another cluster; see `orch context ls`", o.plan))
	}
	var projects *language.Projects
	if r != nil {
		if err := o.checkSamePlaybook(r, p, b); err != nil {
			return nil, "", err
		}
		projects = &r.Projects
	} else if projects, err = language.ReadProjects(cmd, f.Compose, p.ParamsJson); err != nil {
		return nil, "", err
	}
	secrets, err := givenSecrets(cmd, p.Spec.GetSecrets(), f.Dir, projects)
	if err != nil {
		return nil, "", err
	}
	return &api.ApplyRequest{
		Bundle: b, ParamsJson: p.ParamsJson, BaseRelease: p.BaseRelease,
		SpecHash: p.SpecHash, PlanHash: p.Hash, Images: p.Images, Secrets: secrets, Builds: plannedImages(p),
		Source: f.Source, Refresh: p.Refresh, Prune: f.Prune, Checkout: f.Checkout,
	}, p.Stack, nil
}

// checkSamePlaybook refuses a playbook or parameters that differ from those of a saved plan and its bundle.
func (o *runOptions) checkSamePlaybook(r *language.Evaluated, p *api.Plan, b *api.Bundle) error {
	switch {
	case spec.PlaybookHash(r.Bundle) != spec.PlaybookHash(b):
		return cli.Exit(1, fmt.Sprintf("orch: the playbook isn't the one that the plan in %s was made from; "+
			"leave it out to run the plan, or plan again", o.plan))
	case r.ParamsJSON != p.ParamsJson:
		return cli.Exit(1, fmt.Sprintf("orch: the plan in %s was made with different parameters: %s, not %s; "+
			"leave the playbook out to run the plan, or plan again",
			o.plan, render.OrNone(p.ParamsJson), render.OrNone(r.ParamsJSON)))
	}
	return nil
}

// plannedImages returns the table of images that a plan was made with.
func plannedImages(p *api.Plan) []*api.BuiltImages {
	var results []build.Result
	for _, b := range p.Builds {
		results = append(results, build.Result{Key: b.Key, Images: b.Images, Unbuilt: b.Unbuilt})
	}
	return build.Table(results)
}
