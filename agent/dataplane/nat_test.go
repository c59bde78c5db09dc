package dataplane

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestAFailedLookupLeavesNoHostBehindNAT(t *testing.T) {
	const seen = "203.0.113.7"
	failures := 0
	lookupHost = func(context.Context, string) ([]string, error) {
		if failures > 0 {
			failures--
			return nil, errors.New("server misbehaving")
		}
		return []string{seen}, nil
	}
	t.Cleanup(func() { lookupHost = net.DefaultResolver.LookupHost })
	synctest.Test(t, func(t *testing.T) {
		p := &Plane{
			cfg:     Config{Peers: &Peers{}, Logger: slog.New(slog.DiscardHandler), Changed: func() {}},
			address: Address{Host: "n1.test"},
		}
		failures = 2
		p.Observed(t.Context(), seen)
		require.Empty(t, p.behind)

		failures = 2
		p.cfg.Changed = func() { t.Error("it has forgotten what its name resolves to") }
		p.Observed(t.Context(), seen)
	})
}
