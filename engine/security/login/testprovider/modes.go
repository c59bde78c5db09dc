package testprovider

import (
	"maps"
	"slices"
)

// Mode is how one real provider differs from the others.
type Mode struct {
	scopes  []string // others are refused
	anyPort []string // hosts whose redirect URIs are registered without a port, and accepted with any
	anyPath bool     // those need no registration at all
	atHash  bool     // the ID token has the hash of its access token
	// claims returns the content of the ID token and of userinfo, given the client's optional claims and the scopes.
	claims func(a Account, optional, scopes []string) (token, userinfo claims)
}

var standardScopes = []string{"openid", "profile", "email"}

// Okta is the org authorization server. An ID token that comes with an access token is "thin": groups and
// email_verified are only in userinfo, and groups need both their scope and a filter in the app. A redirect URI has to
// match exactly, including its port. Sources:
//   - github.com/okta/okta-developer-docs: packages/@okta/vuepress-site/docs/guides/customize-tokens-groups-claim, and
//     "Scope-dependent claims" in the reference of the OpenID Connect API
//   - https://support.okta.com/help/s/article/Okta-Groups-or-Attribute-Missing-from-Id-Token
//   - https://support.okta.com/help/s/article/openid-connect-oidc-redirect-uri
var Okta = Mode{
	scopes: append([]string{"groups"}, standardScopes...),
	atHash: true,
	claims: func(a Account, optional, scopes []string) (token, userinfo claims) {
		token = claims{"preferred_username": a.Username, "email": a.Email, "ver": 1}
		userinfo = claims{"preferred_username": a.Username, "email": a.Email, "email_verified": !a.Unverified}
		if slices.Contains(optional, "groups") && slices.Contains(scopes, "groups") && len(a.Groups) > 0 {
			userinfo["groups"] = a.Groups
		}
		return token, userinfo
	},
}

// EntraID is the v2.0 endpoint of a tenant. It never sends email_verified, and userinfo has nothing that the ID token
// lacks. The claims groups and xms_edov are optional, and more than 200 groups are replaced by a reference to Microsoft
// Graph. Source: github.com/MicrosoftDocs/entra-docs, docs/identity-platform: id-token-claims-reference.md,
// optional-claims-reference.md, userinfo.md and reply-url.md.
var EntraID = Mode{
	scopes:  standardScopes,
	anyPort: []string{"localhost"},
	claims: func(a Account, optional, _ []string) (token, userinfo claims) {
		token = claims{"preferred_username": a.Username, "email": a.Email, "ver": "2.0"}
		if len(a.Roles) > 0 {
			token["roles"] = a.Roles
		}
		if slices.Contains(optional, "xms_edov") {
			token["xms_edov"] = !a.Unverified
		}
		switch {
		case !slices.Contains(optional, "groups") || len(a.Groups) == 0:
			// The token says nothing about groups.
		case len(a.Groups) > 200:
			token["_claim_names"] = claims{"groups": "src1"}
			token["_claim_sources"] = claims{"src1": claims{"endpoint": "https://graph.test/getMemberObjects"}}
		default:
			token["groups"] = a.Groups
		}
		return token, claims{"email": a.Email}
	},
}

// GitLab has groups only in userinfo, and groups_direct only in the ID token. Both list full paths. Sources:
//   - github.com/gitlabhq/gitlabhq, config/initializers/doorkeeper_openid_connect.rb
//   - https://docs.gitlab.com/integration/openid_connect_provider
//   - github.com/doorkeeper-gem/doorkeeper, lib/doorkeeper/oauth/helpers/uri_checker.rb
var GitLab = Mode{
	scopes:  standardScopes,
	anyPort: []string{"127.0.0.1"},
	claims: func(a Account, _, _ []string) (token, userinfo claims) {
		token = claims{"preferred_username": a.Username, "email": a.Email, "email_verified": !a.Unverified}
		userinfo = maps.Clone(token)
		// Without groups, these are empty lists in JSON, and not null.
		token["groups_direct"] = append([]string{}, a.Groups...)
		userinfo["groups"] = append(append([]string{}, a.Groups...), a.Inherited...)
		return token, userinfo
	},
}

// Google has a desktop client. It sends no groups. It calls any address verified that a private account was created
// with, and only Workspace accounts have hd. Sources:
//   - https://developers.google.com/identity/openid-connect/reference
//   - https://jpassing.com/2021/01/27/what-does-the-email_verified-claim-indicate-in-google-idtokens/, which shows the
//     tokens of each kind of account
var Google = Mode{
	scopes:  standardScopes,
	anyPort: []string{"127.0.0.1", "localhost"},
	anyPath: true,
	atHash:  true,
	claims: func(a Account, _, _ []string) (token, userinfo claims) {
		token = claims{"email": a.Email, "email_verified": !a.Unverified}
		if a.Domain != "" {
			token["hd"] = a.Domain
		}
		return token, maps.Clone(token)
	},
}

// Keycloak sends groups only if the client has a Group Membership mapper, which writes full paths by default. Source:
// github.com/keycloak/keycloak, services/src/main/java/org/keycloak/protocol/oidc: mappers/GroupMembershipMapper.java
// and utils/RedirectUtils.java.
var Keycloak = Mode{
	scopes:  standardScopes,
	anyPort: []string{"127.0.0.1", "localhost"},
	claims: func(a Account, optional, _ []string) (token, userinfo claims) {
		token = claims{"preferred_username": a.Username, "email": a.Email, "email_verified": !a.Unverified}
		if slices.Contains(optional, "groups") {
			paths := []string{}
			for _, g := range a.Groups {
				paths = append(paths, "/"+g)
			}
			token["groups"] = paths
		}
		return token, maps.Clone(token)
	},
}
