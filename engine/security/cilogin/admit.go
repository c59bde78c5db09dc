package cilogin

import (
	"crypto/sha256"
	"encoding/hex"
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
