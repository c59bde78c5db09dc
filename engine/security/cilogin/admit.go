package cilogin

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// Life is how long the login of a job lasts.
const Life = time.Hour

// clockMargin is how long a used token is remembered after it has expired, for a later leader whose clock is behind.
const clockMargin = time.Hour

// Claims are the claims of a token that are strings, numbers or booleans, as text. GitLab sends some ids as numbers and
// others as strings.
type Claims map[string]string

// Token is a verified token.
type Token struct {
	Claims Claims
	// Lists are the claims that are lists, like GitLab's groups_direct. They can't identify a repository or a token.
	Lists  map[string][]string
	Expiry time.Time
}

// Match returns the rule that admits a token. If several do, the job has to choose one by name, so that adding a rule
// never changes its rights in silence. A refusal names a rule only to that rule's repository, and never has the values
// that a rule expects, because the logs of jobs may be public.
// chosen is the name from `orch login --ci --rule`, or empty.
func Match(rules []*api.CiRule, t Token, chosen string) (*api.CiRule, error) {
	c := t.Claims
	var admitting []*api.CiRule
	var names, refusals []string
	// This is the refusal if no rule is for the job's repository. It gets more specific once the issuer is known.
	noRule := fmt.Errorf("no trust rule is for the token's claim iss, %q", c["iss"])
	for _, r := range rules {
		p, err := ProviderOf(r.Provider)
		if err != nil || r.Issuer != c["iss"] {
			continue
		}
		noRule = p.refuseRepository(c, chosen)
		if c[p.Repository] != r.Claims[p.Repository] || p.isFork(c) {
			continue
		}
		if chosen != "" && r.Name != chosen {
			continue
		}
		if wrong := p.mismatches(r, t); len(wrong) > 0 {
			refusals = append(refusals,
				fmt.Sprintf("trust rule %q doesn't admit %s", r.Name, strings.Join(wrong, ", ")))
		} else {
			admitting = append(admitting, r)
			names = append(names, r.Name)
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

// Admission returns the command that logs a job in with a key, given the rule that Match has returned. Each token has
// an operator of its own, so jobs don't log each other out.
func Admission(r *api.CiRule, t Token, key string, now time.Time) (*api.AdmitCi, error) {
	p, err := ProviderOf(r.Provider)
	if err != nil {
		return nil, err
	}
	// jti is the token's unique id at its issuer, and every verified token has one. The log records it as used, so that
	// the token works only once.
	sum := sha256.Sum256([]byte(r.Issuer + " " + t.Claims["jti"]))
	id := hex.EncodeToString(sum[:])
	return &api.AdmitCi{
		Rule:  r,
		Token: &api.CiToken{Id: id, ExpiresAt: timestamppb.New(t.Expiry.Add(clockMargin))},
		Operator: &api.Operator{
			Name: state.CiHolder(r.Name) + ":" + id[:12], Role: r.Role, Stacks: r.Stacks, KeyDigest: key,
			CreatedBy: r.Issuer, Ci: p.run(t.Claims), ExpiresAt: timestamppb.New(now.Add(Life)),
			Login: "ci " + id, // an operator with a login can't renew its certificate or create a login link
		},
	}, nil
}

// Next is the leader's loop that removes expired operators and tokens.
func Next(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	consider := func(end *timestamppb.Timestamp) {
		if end != nil {
			wake = span.Earlier(wake, end.AsTime())
		}
	}
	for _, o := range v.Operators() {
		consider(o.ExpiresAt)
	}
	for _, t := range v.CiTokens() {
		consider(t.ExpiresAt)
	}
	if wake.IsZero() || wake.After(now) {
		return nil, wake
	}
	return []*api.Command{{Kind: &api.Command_ExpireCi{ExpireCi: &api.ExpireCi{}}}}, time.Time{}
}
