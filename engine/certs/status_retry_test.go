package certs

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

func TestRetriedIssuerIsDueWhileAnotherPauses(t *testing.T) {
	c := &api.Certificate{Failures: []*api.CertificateFailure{
		{Issuer: "retried"}, {Issuer: "pausing", RetryAt: &timestamppb.Timestamp{Seconds: 60}},
	}}
	for _, order := range [][]string{{"retried", "pausing"}, {"pausing", "retried"}} {
		_, next := lastFailure(state.New().View(), c, order)
		require.Nil(t, next, order)
	}
}
