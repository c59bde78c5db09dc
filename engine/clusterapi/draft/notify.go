package draft

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/security/outbound"
	"orch/engine/spec"
	"orch/engine/state"
)

// checkNotify refuses a new notify() of a confined release if no grant allows its URL. It only warns about one that the
// stack already has, so that an unchanged playbook can still be deployed. old is what the stack runs. A release is
// confined if it comes from an operator who is limited to some stacks.
func (b *Builder) checkNotify(v state.View, old *api.StackSpec, d *Draft) error {
	var problems []error
	for _, n := range d.Release.Spec.Notify {
		secret := spec.Find(d.Release.Spec.Secrets, n.Name)
		// n.Name names either a job to run, which has no URL, or the secret that holds the URL.
		if n.Job || secret == nil {
			continue
		}
		value := valueOf(v, d.Release.Stack, secret, d.newSecrets)
		text, err := b.Key.Open(state.SecretID(value.GetStack(), n.Name), value.GetSealed())
		if err != nil {
			return refusal(Internal, err)
		}
		address, err := url.Parse(strings.TrimSpace(string(text)))
		if err != nil || address.Host == "" { // nothing is sent, and `orch doctor` reports why
			continue
		}
		// outbound.Notify sends nothing. It only checks the address against the grants.
		if err = outbound.Notify(v, b.Key, []*api.Release{d.Release}, address); err == nil {
			continue
		}
		problem := spec.Problem{Origin: n.Origin, Text: fmt.Sprintf("notify() with secret %q is %v", n.Name, err)}
		isSame := func(o *api.NotifySpec) bool { return !o.Job && o.Name == n.Name }
		if slices.ContainsFunc(old.GetNotify(), isSame) && spec.Find(old.Secrets, n.Name).GetDigest() == secret.Digest {
			d.warn(problem.Error())
		} else {
			problems = append(problems, problem)
		}
	}
	return refusal(Blocked, errors.Join(problems...))
}
