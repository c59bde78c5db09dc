package login

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
)

// User is whom a provider has authenticated.
type User struct {
	Subject string // unique at the provider
	Name    string // for people: the e-mail address, if there is one
	Email   string // only if the provider says that it has verified it: elsewhere people may write what they like
	Groups  []string

	noEmail, noGroups absence
}

// absence explains why a user's address or groups are missing. It is zero if they aren't.
type absence struct {
	why        string
	unreadable bool // the provider may have them, so this fails the login if they matter
}

type claims map[string]any

func (c claims) text(name string) string { s, _ := c[name].(string); return s }

// verification is what a provider says about a user's address.
type verification int

const (
	notStated verification = iota
	unverified
	verified
)

func (c claims) emailVerification() verification {
	for _, name := range []string{"email_verified", "xms_edov"} { // the second is Entra ID's
		switch c[name] {
		case nil:
			continue
		case true, "true": // some providers send a string
			return verified
		default:
			return unverified
		}
	}
	return notStated
}

// name returns what to call the user, or "".
func (c claims) name() string {
	// The name decides no role, so it may be an unverified address. Only the boolean false in email_verified rules that
	// out. Using emailVerification, which also reads strings and xms_edov, would rename existing operators.
	if c["email_verified"] == false {
		return c.text("preferred_username")
	}
	return cmp.Or(c.text("email"), c.text("preferred_username"))
}

// sources are what a provider has said about a user. Where both have a claim, the ID token's counts.
type sources struct {
	token, userinfo claims
	userinfoErr     error
	noAccessToken   bool // an older client sends none, so there is no userinfo
}

func (from sources) user(s *api.LoginSettings) *User {
	u := &User{Subject: from.token.text("sub")}
	u.Name = cmp.Or(from.token.name(), from.userinfo.name(), u.Subject)
	u.Email, u.noEmail = from.email(s.Issuer)
	u.Groups, u.noGroups = from.groups(groupsClaim(s))
	return u
}

func groupsClaim(s *api.LoginSettings) string { return cmp.Or(s.Claim, DefaultClaim) }

const googleIssuer = "https://accounts.google.com"

// email returns the verified address. The address and its verification must come from the same source, because the ID
// token and userinfo may have different addresses.
func (from sources) email(issuer string) (string, absence) {
	for _, c := range []claims{from.token, from.userinfo} {
		address := c.text("email")
		if c.emailVerification() == notStated || address == "" {
			continue
		}
		switch {
		case c.emailVerification() == unverified:
			return "", absence{why: "the provider has not verified the address " + address}
		case issuer == googleIssuer && from.token.text("hd") == "" && !isGmail(address):
			// Google checked the mailbox once, when the account was created. Its owner may have left the company since.
			return "", absence{
				why: address + ` is a private Google account, not one of Google Workspace (no claim "hd")`,
			}
		default:
			return address, absence{}
		}
	}
	if from.token["email"] == nil && from.userinfo["email"] == nil {
		return "", from.missing(`"email"`)
	}
	return "", from.missing(`"email_verified" (or "xms_edov", with Entra ID)`)
}

func isGmail(address string) bool {
	return strings.HasSuffix(fold(address), "@gmail.com") || strings.HasSuffix(fold(address), "@googlemail.com")
}

func (from sources) groups(claim string) ([]string, absence) {
	for _, c := range []claims{from.token, from.userinfo} {
		switch value := c[claim].(type) {
		case nil:
			continue
		case string:
			return []string{value}, absence{}
		case []any:
			var groups []string
			for _, g := range value {
				if g, ok := g.(string); ok {
					groups = append(groups, g)
				}
			}
			return groups, absence{}
		default:
			return nil, absence{why: fmt.Sprintf("the claim %q is not a list of names", claim)}
		}
	}
	if from.token.hasGroupOverage(claim) {
		return nil, absence{unreadable: true, why: fmt.Sprintf(
			"the provider left out the claim %q because the account is in too many groups "+
				"(Entra ID's group overage): an admin can use app roles with --claim roles instead", claim)}
	}
	g := from.missing(fmt.Sprintf("%q", claim))
	// All claims were read, so the groups may be under another name. The list helps an admin to find it.
	if !g.unreadable && !from.noAccessToken {
		g.why += " (it sent " + strings.Join(from.names(), ", ") + ")"
	}
	return nil, g
}

// hasGroupOverage reports whether Entra ID has replaced a claim with one of its two markers for too many groups.
func (c claims) hasGroupOverage(claim string) bool {
	elsewhere, _ := c["_claim_names"].(map[string]any)
	if elsewhere[claim] != nil {
		return true
	}
	return claim == DefaultClaim && c["hasgroups"] == true
}

// missing explains the absence of a claim.
func (from sources) missing(claim string) absence {
	switch {
	case from.userinfoErr != nil:
		return absence{unreadable: true, why: fmt.Sprintf(
			"the ID token has no claim %s, and the cluster cannot read the provider's userinfo: %v",
			claim, from.userinfoErr)}
	case from.noAccessToken:
		return absence{
			why: "the ID token has no claim " + claim + ", and reading userinfo needs a newer orch to log in",
		}
	}
	return absence{why: "the provider sent no claim " + claim}
}

// names returns the names of all claims, except those that only describe the token.
func (from sources) names() []string {
	all := claims{}
	maps.Copy(all, from.token)
	maps.Copy(all, from.userinfo)
	for _, name := range []string{"iss", "aud", "azp", "exp", "iat", "nbf", "jti", "nonce", "at_hash", "auth_time"} {
		delete(all, name)
	}
	return slices.Sorted(maps.Keys(all))
}
