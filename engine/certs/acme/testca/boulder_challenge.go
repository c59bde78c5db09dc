package testca

import (
	"crypto/rand"
	mathrand "math/rand/v2"
	"net/http"
	"slices"
	"strings"
)

// authorization has one token and one status for all its challenges (sa/model.go, modelToAuthzPB).
type authorization struct {
	id, account, name, token string
	status                   string   // pending, valid or invalid
	processing               bool     // a validation has started; clients can't see that
	attempted                string   // the type of the challenge that decided the status
	failure                  *problem // of that challenge
}

func newAuthorization(account, name string) *authorization {
	return &authorization{id: rand.Text(), account: account, name: name, token: rand.Text(), status: "pending"}
}

// types returns the types of its challenges (policy/pa.go, ChallengeTypesFor). Once one has decided the status, the
// others are gone (sa/model.go, modelToAuthzPB).
func (z *authorization) types() []string {
	switch {
	case z.attempted != "":
		return []string{z.attempted}
	case strings.HasPrefix(z.name, "*."):
		return []string{"dns-01"}
	}
	return []string{"http-01", "dns-01", "tls-alpn-01"}
}

func (z *authorization) challenge(r request, kind string) object {
	c := object{"type": kind, "url": r.url(challenges + z.id + "/" + kind), "token": z.token, "status": z.status}
	if z.failure != nil {
		c["error"] = z.failure
	}
	return c
}

// authorization lists the challenges in a random order (wfe2/wfe.go, prepAuthorizationForDisplay).
func (b *boulder) authorization(w http.ResponseWriter, r request) *problem {
	z := b.authorizations[r.PathValue("id")]
	if z == nil {
		return newProblem(http.StatusNotFound, "malformed", "no such authorization")
	}
	var all []object
	for _, kind := range z.types() {
		all = append(all, z.challenge(r, kind))
	}
	mathrand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	name, wildcard := strings.CutPrefix(z.name, "*.")
	reply(w, http.StatusOK, object{
		"status": z.status, "identifier": object{"type": "dns", "value": name}, "wildcard": wildcard, "challenges": all,
	})
	return nil
}

// challenge returns a challenge. A request with a payload starts a validation, which doesn't change what clients see
// until it ends (wfe2/wfe.go, Challenge and postChallenge; ra/ra.go, PerformValidation; sa/sa.go, SetAuthzProcessing).
func (b *boulder) challenge(w http.ResponseWriter, r request) *problem {
	z, kind := b.authorizations[r.PathValue("id")], r.PathValue("type")
	if len(r.payload) > 0 {
		b.responses = append(b.responses, kind)
	}
	switch {
	case z == nil || !slices.Contains(z.types(), kind):
		return newProblem(http.StatusNotFound, "malformed", "no such challenge")
	case len(r.payload) == 0 || z.status == "valid":
		// The client only polls, or there is nothing left to validate.
	case z.status != "pending":
		return newProblem(http.StatusBadRequest, "malformed", "authorization must be pending")
	case z.processing && b.exclusive:
		return newProblem(http.StatusConflict, "conflict", "the authorization is already being validated")
	default:
		z.processing = true
		b.validations.Go(func() { b.validate(z, kind) })
	}
	reply(w, http.StatusOK, z.challenge(r, kind))
	return nil
}

// validate validates a challenge. The first validation to finish decides (sa/sa.go, FinalizeAuthorization2).
func (b *boulder) validate(z *authorization, kind string) {
	keyAuthorization := z.token + "." + z.account // an account's id is the thumbprint of its key
	err := b.validator.validate(kind, strings.TrimPrefix(z.name, "*."), z.token, keyAuthorization)
	b.mu.Lock()
	defer b.mu.Unlock()
	if z.status != "pending" {
		return
	}
	z.status, z.attempted = "valid", kind
	if err != nil {
		z.status, z.failure = "invalid", newProblem(http.StatusForbidden, "unauthorized", err.Error())
	}
}

// Responses returns the type of each challenge that clients have asked Boulder to validate, even if it refused.
func (c *CA) Responses() []string {
	c.front.mu.Lock()
	defer c.front.mu.Unlock()
	return slices.Clone(c.front.responses)
}
