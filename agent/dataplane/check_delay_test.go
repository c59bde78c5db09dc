package dataplane

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAPortThatAcceptsHasARoundTrip(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.Positive(t, roundTripTo(t.Context(), l.Addr().String()))

	require.NoError(t, l.Close())
	var trips roundTrips
	trips.start(t.Context(), "n2", l.Addr().String())
	require.Empty(t, trips.long(), "silence is no evidence of a delay")
}
