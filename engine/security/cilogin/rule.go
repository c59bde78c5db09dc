package cilogin

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/spec"
	"orch/internal/lazyregexp"
)

var (
	numericID = lazyregexp.New(`^[1-9][0-9]*$`)
	eventList = lazyregexp.New(`^[a-z_]+(,[a-z_]+)*$`)
)

// Complete returns a rule with the defaults for its name, issuer and events, or what is wrong with it. The defaults are
// stored, so that a rule shows all that it admits.
func Complete(given *api.CiRule) (*api.CiRule, error) {
	p, err := ProviderOf(given.GetProvider())
	if err != nil {
		return nil, err
	}
	r := proto.CloneOf(given)
	if !numericID.MatchString(r.Claims[p.Repository]) {
		return nil, fmt.Errorf("a rule needs the repository's numeric id (--repository-id), not %q: "+
			"names can be taken over by others", r.Claims[p.Repository])
	}
	r.Name = cmp.Or(r.Name, r.Provider+"-"+r.Claims[p.Repository])
	r.Issuer = cmp.Or(strings.TrimSuffix(r.Issuer, "/"), p.Issuer)
	if _, ok := r.Claims[p.Event]; !ok {
		r.Claims[p.Event] = strings.Join(p.Events, ",")
	}
	if !spec.IsName(r.Name) {
		return nil, fmt.Errorf("invalid rule name %q: use lowercase letters, digits and hyphens", r.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Claims)) {
		if err := p.checkClaim(name, r.Claims); err != nil {
			return nil, err
		}
	}
	if err := checkIssuer(r.Issuer); err != nil {
		return nil, err
	}
	if err := checkRights(r); err != nil {
		return nil, err
	}
	// A misnamed event never matches. The rule is only refused if all of its events are misnamed.
	if wrong := MisnamedEvents(r); len(wrong) == len(strings.Split(r.Claims[p.Event], ",")) {
		return nil, errors.New("the rule would admit no job: " + strings.Join(wrong, "; "))
	}
	if r.Claims[p.Ref] == "" && r.Claims["ref"] == "" { // checkClaim has accepted GitLab's short claim
		return nil, errors.New("a rule needs --ref, such as --ref refs/heads/main: --ref 'refs/*' admits every " +
			"branch, tag and pull request, and so anyone who can push")
	}
	return r, nil
}

// MisnamedEvents describes each event of a rule that its provider knows by another name.
func MisnamedEvents(r *api.CiRule) (wrong []string) {
	p, _ := ProviderOf(r.Provider) // an unknown one has no events
	for event := range strings.SplitSeq(r.Claims[p.Event], ",") {
		if own := p.misnamed[event]; own != "" {
			wrong = append(wrong, fmt.Sprintf("%s has no event %s (did you mean --event %s?)", r.Provider, event, own))
		}
	}
	return wrong
}

func (p Provider) checkClaim(name string, all map[string]string) error {
	hasShortRefClaim := p.Ref != "ref" // GitLab's ref is "main", and only its ref_path is "refs/heads/main"
	switch value := all[name]; {
	case name == "" || value == "":
		return fmt.Errorf("invalid claim %q: it needs a name and a value", name+"="+value)
	case name == "sub":
		return errors.New("a rule can't match the claim sub, whose format changes and whose names can be taken " +
			"over: match single claims, as with --ref and --environment")
	case slices.Contains([]string{"iss", "aud", "jti", "exp", "nbf", "iat"}, name):
		return fmt.Errorf("a rule can't match the claim %s, which the cluster checks itself", name)
	case strings.HasSuffix(name, "_id") && strings.Contains(value, "*"):
		return fmt.Errorf("the claim %s is an id, so it can't be the pattern %q", name, value)
	case name == p.Event && !eventList.MatchString(value):
		return fmt.Errorf("invalid event %q: name each event, such as push; patterns are not allowed", value)
	case name == p.Ref && !strings.HasPrefix(value, "refs/"):
		return fmt.Errorf("invalid ref %q: write refs/heads/%[1]s for a branch, or refs/tags/%[1]s for a tag", value)
	case name == "ref" && hasShortRefClaim && all["ref_type"] == "":
		return errors.New("GitLab's claim ref is the same for a branch and a tag: use --ref, or also match ref_type")
	}
	return nil
}

func checkIssuer(issuer string) error {
	if u, err := url.Parse(issuer); err != nil || !isIssuerURL(u) {
		return fmt.Errorf("invalid issuer %q: use an HTTPS URL such as https://gitlab.example.com", issuer)
	}
	return nil
}

// isIssuerURL reports whether a URL has only a host and a path, and uses HTTPS. Exactly two hosts may use HTTP:
// localhost and 127.0.0.1.
func isIssuerURL(u *url.URL) bool {
	hasOtherParts := u.User != nil || u.RawQuery != "" || u.Fragment != ""
	if u.Host == "" || hasOtherParts {
		return false
	}
	if u.Scheme == "http" {
		return u.Hostname() == "localhost" || u.Hostname() == "127.0.0.1"
	}
	return u.Scheme == "https"
}

// checkRights refuses rights with which a job could create access that outlasts its login.
func checkRights(r *api.CiRule) error {
	switch {
	case r.Role == api.RoleAdmin:
		return errors.New("a CI job can't be an admin, who could create permanent access: use --role deploy or view")
	case r.Role == api.RoleDeploy && len(r.Stacks) == 0:
		return errors.New("the role deploy needs --stack, such as --stack 'shop-*': without it, a CI job would be " +
			"root on every node")
	}
	return access.CheckRole(r.Role, r.Stacks)
}
