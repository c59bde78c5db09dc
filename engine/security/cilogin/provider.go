// Package cilogin decides whether a job of a CI system may log in with the OpenID Connect token that the system has
// signed for it. Only Verify has contact with the world.
package cilogin

import (
	"fmt"

	"orch/engine/api"
)

// Provider describes the tokens of a CI system.
type Provider struct {
	Issuer string // of the hosted service
	// The names of the claims with the repository's numeric id, the fully qualified ref, and what started the job.
	Repository, Ref, Event string
	// Events are what a rule admits unless it names others. Only members of a repository can cause them, and the job
	// runs the code of its ref.
	Events []string

	// misnamed maps events that it doesn't have, mostly the other provider's, to its own. Other unknown events are
	// accepted, because providers add new ones.
	misnamed map[string]string
	run      func(Claims) *api.CiRun // describes a job for the audit log
}

// ProviderOf returns the provider with a name. The claims are documented in
// https://docs.github.com/actions/reference/security/oidc and
// https://docs.gitlab.com/ci/secrets/id_token_authentication.
func ProviderOf(name string) (Provider, error) {
	switch name {
	case api.CiGitHub:
		return Provider{
			Issuer: "https://token.actions.githubusercontent.com", Repository: "repository_id", Ref: "ref",
			Event: "event_name", Events: []string{"push", "schedule", "workflow_dispatch"}, run: githubRun,
			misnamed: map[string]string{
				"merge_request_event": "pull_request", "merge_request": "pull_request", "web": "workflow_dispatch",
				"external_pull_request_event": "pull_request", "api": "workflow_dispatch",
				"trigger": "repository_dispatch", "pipeline": "workflow_run", "parent_pipeline": "workflow_run",
			},
		}, nil
	case api.CiGitLab:
		return Provider{
			Issuer: "https://gitlab.com", Repository: "project_id", Ref: "ref_path",
			Event: "pipeline_source", Events: []string{"push", "schedule", "web"}, run: gitlabRun,
			misnamed: map[string]string{
				"pull_request": "merge_request_event", "pull_request_target": "merge_request_event",
				"merge_request": "merge_request_event", "merge_group": "merge_request_event", "release": "push",
				"workflow_dispatch": "web", "repository_dispatch": "trigger", "workflow_run": "pipeline",
			},
		}, nil
	}
	return Provider{}, fmt.Errorf("the CI provider is github or gitlab, not %q", name)
}

func githubRun(c Claims) *api.CiRun {
	return &api.CiRun{
		Repository: c["repository"], Commit: c["sha"], Ref: c["ref"], Actor: c["actor"],
		Run: c["run_id"] + " attempt " + c["run_attempt"],
	}
}

func gitlabRun(c Claims) *api.CiRun {
	return &api.CiRun{
		Repository: c["project_path"], Commit: c["sha"], Ref: c["ref_path"], Actor: c["user_login"],
		Run: c["pipeline_id"] + " job " + c["job_id"],
	}
}

// Audience returns what the tokens for a cluster must have in the claim aud.
func Audience(c *api.Cluster) string { return "orch:" + c.GetId() }
