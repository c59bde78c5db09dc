package cilogin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
)

// Match returns the rule that admits a token. If several do, the job has to choose one by name, so that adding a rule
// never changes its rights in silence. A refusal names a rule only to that rule's repository, and never has the values
// that a rule expects, because the logs of jobs may be public.
// chosen is the name from `orch login --ci --rule`, or empty.
func Match(rules []*api.CiRule, t Token, chosen string) (*api.CiRule, error) {
	claims := t.Claims
	var admitting []*api.CiRule
	var names, refusals []string
	// This is the refusal if no rule is for the job's repository. It gets more specific once the issuer is known.
	noRule := fmt.Errorf("no trust rule is for the token's claim iss, %q", claims["iss"])
	for _, rule := range rules {
		provider, err := ProviderOf(rule.Provider)
		if err != nil || rule.Issuer != claims["iss"] {
			continue
		}
		noRule = provider.refuseRepository(claims, chosen)
		if claims[provider.Repository] != rule.Claims[provider.Repository] || provider.isFork(claims) {
			continue
		}
		if chosen != "" && rule.Name != chosen {
			continue
		}
		if wrong := provider.mismatches(rule, t); len(wrong) > 0 {
			refusals = append(refusals,
				fmt.Sprintf("trust rule %q doesn't admit %s", rule.Name, strings.Join(wrong, ", ")))
		} else {
			admitting = append(admitting, rule)
			names = append(names, rule.Name)
		}
	}
	switch {
	case len(admitting) == 1:
		return admitting[0], nil
	case len(admitting) > 1:
		return nil, fmt.Errorf("several trust rules admit this job (%s): choose one with `orch login --ci --rule NAME`",
			strings.Join(names, ", "))
	case len(refusals) > 0:
		return nil, fmt.Errorf("%s; an admin can compare with `orch cluster trust ls`", strings.Join(refusals, "; "))
	}
	return nil, noRule
}

// isFork reports whether a job runs in another project than the one that its code comes from. In the pipeline of a
// merge request between two projects, GitLab's project_id is the source, and job_project_id is where the job runs
// (lib/gitlab/ci/jwt.rb). The members of neither project control such a job alone.
func (p Provider) isFork(c Claims) bool {
	runsIn, ok := c["job_project_id"]
	return ok && runsIn != c[p.Repository]
}

// refuseRepository words a refusal from the token alone.
func (p Provider) refuseRepository(c Claims, chosen string) error {
	switch id := c[p.Repository]; {
	case p.isFork(c):
		return fmt.Errorf("the claim job_project_id is %q, but %s is %q: a merge request from a fork can't log in",
			c["job_project_id"], p.Repository, id)
	case chosen != "":
		return fmt.Errorf("no trust rule named %q admits the claim %s = %q", chosen, p.Repository, id)
	default:
		return fmt.Errorf("no trust rule admits the claim %s = %q: an admin can add one with `orch cluster trust add`",
			p.Repository, id)
	}
}

// mismatches describes the claims of a token that a rule doesn't admit.
func (p Provider) mismatches(r *api.CiRule, t Token) (wrong []string) {
	for _, name := range slices.Sorted(maps.Keys(r.Claims)) {
		if !p.admitsClaim(t, name, r.Claims[name]) {
			wrong = append(wrong, t.describeClaim(name))
		}
	}
	return wrong
}

// admitsClaim reports whether a claim of a token has the value that a rule wants.
func (p Provider) admitsClaim(t Token, name, want string) bool {
	if list, isList := t.Lists[name]; isList {
		return slices.ContainsFunc(list, func(element string) bool { return matches(want, element) })
	}
	got := t.Claims[name]
	if got == "" {
		return false // not even for the pattern *
	}
	if name == p.Event && slices.Contains(strings.Split(want, ","), got) { // a rule may list several events
		return true
	}
	return matches(want, got)
}

// describeClaim returns how a refusal refers to a claim of the token.
func (t Token) describeClaim(name string) string {
	if _, isList := t.Lists[name]; isList {
		return "any element of the claim " + name // a user's groups don't belong in a log that may be public
	}
	if t.Claims[name] == "" {
		return "a token without the claim " + name
	}
	return fmt.Sprintf("the claim %s = %q", name, t.Claims[name])
}

// matches reports whether a value fits a pattern in which * is any text. Unlike with path.Match, that includes slashes,
// which branches may have, and brackets are literal, as in the actor "dependabot[bot]".
func matches(pattern, value string) bool {
	parts := strings.Split(pattern, "*")
	if len(parts) == 1 {
		return pattern == value
	}
	rest, ok := strings.CutPrefix(value, parts[0])
	if !ok {
		return false
	}
	for _, part := range parts[1 : len(parts)-1] {
		if _, rest, ok = strings.Cut(rest, part); !ok {
			return false
		}
	}
	return strings.HasSuffix(rest, parts[len(parts)-1])
}
