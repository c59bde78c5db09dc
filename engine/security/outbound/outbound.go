// Package outbound decides where the leader may send requests on behalf of a stack. A strategy makes its probes while
// it runs, and a webhook's URL is a secret, so no check of a specification can know them. It also decides whether the
// stack's tasks may reach link-local addresses. All functions are pure.
package outbound

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"orch/engine/api"
	"orch/engine/security/confine"
	"orch/engine/security/grants"
	"orch/engine/security/seal"
	"orch/engine/spec"
	"orch/engine/state"
)

// A release is confined if an operator who is limited to stacks has given its playbook. Release.ConfinedTo then names
// the holder whose grants apply, such as "url:https://hooks.example.com". A request may stem from any of the releases
// that are in effect, so all of them have to allow it. An unconfined release allows everything.

// Probe returns an error if a probe of a service may not request an address, which may have placeholders (api.Url).
func Probe(v state.View, service, address string) error {
	stack, _ := spec.SplitServiceID(service)
	releases := releasesInEffect(v, stack)
	if r := v.Release(stack, v.Service(service).GetRelease()); r != nil {
		releases = append(releases, r) // the current release may not have reached the service yet
	}
	if len(releases) == 0 {
		return errRemoved
	}
	reach := probeReach(stack, address)
	if reach == nil {
		return nil
	}
	// The key only matters during an upgrade to grants, to inherit the URLs of webhooks. Probes inherit their own.
	return checkGrants(v, seal.Key{}, holdersOf(releases), reach)
}

// Registry returns an error if nodes may not be asked about the image of a task, which a stack runs, at its registry.
func Registry(v state.View, stack string, t *api.TaskSpec) error {
	host := confine.RegistryOf(t)
	if host == "" {
		return nil
	}
	reach := &api.Reach{Grant: confine.Registry + host, What: "has nodes pull an image from " + host}
	return checkGrants(v, seal.Key{}, holdersOf(releasesInEffect(v, stack)), reach)
}

var errRemoved = errors.New("its stack has been removed")

// probeReach returns what a probe reaches, or nil if that is a service of its own stack.
func probeReach(stack, address string) *api.Reach {
	urls := api.Urls(address)
	if len(urls) == 0 {
		return &api.Reach{Grant: confine.URLGrant(address), What: "has a probe for a URL outside the cluster"}
	}
	if len(urls) > 1 || !staysAtService(address, urls[0]) {
		return &api.Reach{What: "has a probe whose URL is more than a service's url() and a path"} // no grant allows it
	}
	targetStack, _, isQualified := strings.Cut(urls[0].Service, "/")
	if isQualified && targetStack != stack {
		return &api.Reach{Grant: "service:" + urls[0].Service, What: "has a probe for a service of another stack"}
	}
	return nil
}

// staysAtService reports whether an address is the placeholder of a service, followed by at most a path, a query or a
// fragment. Anything else, such as "@example.com", could change the host or the port.
func staysAtService(address string, service api.Url) bool {
	rest, isAtStart := strings.CutPrefix(address, service.Placeholder())
	if !isAtStart {
		return false
	}
	return rest == "" || strings.ContainsRune("/?#", rune(rest[0]))
}

// Webhook returns an error if a webhook may not post to an address. The error has only its origin, as the rest may be
// a token. The key opens the URLs that an upgrade turns into grants.
func Webhook(v state.View, key seal.Key, h *api.Webhook, address *url.URL) error {
	if !h.Declared { // an admin has added it, not a playbook
		return nil
	}
	releases := releasesInEffect(v, h.Stack)
	if len(releases) == 0 {
		return errRemoved
	}
	holders := holdersOf(releases)
	// A limited operator can set the secret with the URL without a release.
	if setBy := v.CurrentSecret(spec.SplitServiceID(h.Secret)).GetConfinedTo(); setBy != "" {
		holders = append(holders, setBy)
	}
	return checkWebhookURL(v, key, holders, address)
}

// Notify is like Webhook for a notify() of the given releases, which need not be committed.
func Notify(v state.View, key seal.Key, releases []*api.Release, address *url.URL) error {
	if len(releases) == 0 {
		return errRemoved
	}
	return checkWebhookURL(v, key, holdersOf(releases), address)
}

func checkWebhookURL(v state.View, key seal.Key, holders []string, address *url.URL) error {
	if checkGrants(v, key, holders, &api.Reach{Grant: confine.URLGrant(address.String())}) == nil {
		return nil
	}
	// The error comes from a second check without the path, which may be a token. That one fails too, because a grant
	// for the origin would have covered the path.
	origin := url.URL{Scheme: address.Scheme, Host: address.Host}
	return checkGrants(v, key, holders, &api.Reach{
		Grant: confine.URLGrant(origin.String()), What: "has a webhook for a URL outside the cluster",
	})
}

// releasesInEffect returns the releases whose playbooks may be in effect.
func releasesInEffect(v state.View, stack string) []*api.Release {
	newest := v.Release(stack, v.Stack(stack).GetRelease())
	if newest == nil {
		return nil
	}
	all := []*api.Release{newest} // even if it is queued, its secrets are stored already
	// A release replaces the stack's webhooks when it begins, and they stay even if it is rolled back.
	lastBegun := newest
	if newest.Phase == api.PhaseQueued {
		for _, r := range v.Releases(stack) { // oldest first
			if r.Phase != api.PhaseQueued {
				lastBegun = r
			}
		}
		all = append(all, lastBegun)
	}
	// Once that release has ended, a failure may have returned the stack to the stable one.
	if stable := v.Release(stack, v.Stack(stack).StableRelease); stable != nil && lastBegun.Outcome != "" {
		all = append(all, stable)
	}
	return all
}

// holdersOf returns the holders that releases are confined to.
func holdersOf(releases []*api.Release) (holders []string) {
	for _, r := range releases {
		if r.ConfinedTo != "" {
			holders = append(holders, r.ConfinedTo)
		}
	}
	return holders
}

// checkGrants returns an error unless the current grants of each holder allow a reach.
func checkGrants(v state.View, key seal.Key, holders []string, reach *api.Reach) error {
	for _, holder := range holders {
		if isOwnService(v, holder, reach.Grant) {
			continue
		}
		granted := grants.Upgrade{Key: key}.Allowance(v, holder).GetGrants()
		if err := confine.CheckReaches(holder, granted, []*api.Reach{reach}); err != nil {
			return fmt.Errorf("not allowed: %w", err)
		}
	}
	return nil
}

// isOwnService reports whether a grant names a service in one of a holder's stacks.
func isOwnService(v state.View, holder, grant string) bool {
	id, isService := strings.CutPrefix(grant, "service:")
	stack, _ := spec.SplitServiceID(id)
	patterns, _ := v.HolderStacks(holder)
	return isService && grants.Matches(patterns, stack)
}
