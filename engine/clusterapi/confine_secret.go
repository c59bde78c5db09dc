package clusterapi

import (
	"context"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/confine"
	"orch/engine/spec"
	"orch/engine/state"
)

// mayChangeOwnSecret returns an error if the caller is confined, and the value is for a stack that it lacks grants for.
func mayChangeOwnSecret(ctx context.Context, v state.View, stack, name string) error {
	c := confinementOf(ctx, v)
	// A value that the stack doesn't declare reaches no task, so setting it needs no grants.
	if c == nil || draft.RunningSecret(v, stack, name) == nil {
		return nil
	}
	// Grants for the cluster's secrets aren't required. Otherwise a stack that uses two of them without a grant
	// could never replace the first one with its own value.
	c.grants = append(c.grants, "secret:*") // c is only used for this check
	action := fmt.Sprintf("change a secret of stack %q", stack)
	return c.refuse(action, c.checkStackGrants(spec.Find(c.ownStacks, stack)))
}

// withSecretAdvice suggests creating the stack's own value if a refused stack lacks the grant for a cluster's secret.
func (c *confinement) withSecretAdvice(refusal error, stack *api.StackSpec) error {
	for _, s := range stack.GetSecrets() {
		if spec.IsClusterSecret(s) && !confine.Allows(c.grants, "secret:"+s.Name) {
			return fmt.Errorf("%w\nthe stack's own value needs no grant: `orch secret create %s/%s FILE`",
				refusal, stack.Name, s.Name)
		}
	}
	return refusal
}

// appendSecretReaches appends a reach for each cluster secret that a task has, whatever its stack declares now.
func (c *confinement) appendSecretReaches(all []*api.Reach, service string, task *api.TaskSpec) []*api.Reach {
	for _, ref := range task.GetSecrets() {
		isListed := slices.ContainsFunc(all, func(r *api.Reach) bool { return r.Grant == "secret:"+ref.Name })
		// A task only names a value by its digest. It is the cluster's if the cluster has a value with that digest.
		if !isListed && c.view.Secret(state.SecretID(wholeCluster, ref.Name)+"@"+ref.Digest) != nil {
			all = append(all, &api.Reach{
				Grant: "secret:" + ref.Name, Service: service,
				What: fmt.Sprintf("reads the cluster's secret %q", ref.Name),
			})
		}
	}
	return all
}
