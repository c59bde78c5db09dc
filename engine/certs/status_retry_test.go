package certs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

func TestRetriedIssuerIsDueWhileAnotherPauses(t *testing.T) {
	c := &api.Certificate{Failures: []*api.CertificateFailure{
		{Issuer: "retried"}, {Issuer: "pausing", RetryAt: at(time.Minute)},
	}}
	for _, order := range [][]string{{"retried", "pausing"}, {"pausing", "retried"}} {
		require.Equal(t, start, nextAttempt(state.New().View(), c, order, start), order)
	}
}

// A CA that has lost the account fails both the name and the issuer, and each has a pause of its own.
func TestShownRetryIsThePlannedOne(t *testing.T) {
	failed := func(issuer string, pause time.Duration) *api.CertificateFailure {
		return &api.CertificateFailure{Issuer: issuer, At: at(0), RetryAt: at(pause)}
	}
	v := world{
		tls: api.TLSAcme, issuers: []*api.Issuer{{Id: first, Failure: failed(first, time.Minute)}},
		certificates: []*api.Certificate{
			{Name: host, Failures: []*api.CertificateFailure{failed(first, time.Hour), failed(second, 2*time.Hour)}},
		},
	}.view(t)
	shown := Statuses(v, start)[host].RetryAt.AsTime()
	require.Empty(t, Next(v, 0, shown.Add(-time.Second)).Steps)
	require.NotEmpty(t, Next(v, 0, shown).Steps)
}
