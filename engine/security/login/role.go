package login

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
)

// Admit returns the first role that matches a group of a user or the user's verified address. If a missing claim kept
// an earlier role from matching, the note says so. It refuses a user without a role, and one whose role depends on a
// claim that couldn't be read.
//
// For example, the roles are ops=admin and *@example.com=view. If the provider sends no groups, ann@example.com becomes
// a viewer, with a note. If her groups couldn't be fetched, she is refused, as she may be in ops.
func Admit(s *api.LoginSettings, u *User) (role *api.LoginRole, note string, err error) {
	var reasons []string
	isUndecidable := false // an earlier role depends on a claim that couldn't be read
	for _, r := range s.Roles {
		if matches(r.Group, u) {
			role = r
			break
		}
		// This role might have matched if the provider had sent the claim that its pattern is for.
		missing := u.noGroups
		if strings.Contains(r.Group, "@") {
			missing = u.noEmail
		}
		if missing.why != "" && !slices.Contains(reasons, missing.why) {
			reasons = append(reasons, missing.why)
			isUndecidable = isUndecidable || missing.unreadable
		}
	}
	switch {
	case isUndecidable:
		return nil, "", fmt.Errorf("cannot determine the role of %s: %s", u.Name, strings.Join(reasons, "; "))
	case role == nil:
		known := "known groups: " + cmp.Or(strings.Join(u.Groups, ", "), "none")
		return nil, "", fmt.Errorf("%s has no role in this cluster; %s",
			u.Name, strings.Join(append([]string{known}, reasons...), "; "))
	case len(reasons) > 0:
		note = "some roles could not apply to you: " + strings.Join(reasons, "; ")
	}
	return role, note, nil
}

// matches reports whether the pattern of a role matches one of a user's groups, or the user's verified address.
func matches(pattern string, u *User) bool {
	if slices.ContainsFunc(u.Groups, func(group string) bool { ok, _ := path.Match(pattern, group); return ok }) {
		return true
	}
	// A pattern like dev-* is meant for groups. As an address, anybody could register dev-x@ at a domain of their own.
	anyDomain := pattern != "*" && strings.HasSuffix(pattern, "*") && !strings.Contains(pattern, "@")
	if anyDomain || u.Email == "" {
		return false
	}
	ok, _ := path.Match(fold(pattern), fold(u.Email))
	return ok
}

// fold returns an address in lower case. It changes only ASCII, as Unicode folds other letters into it: the Kelvin sign
// would become a k.
func fold(address string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, address)
}
