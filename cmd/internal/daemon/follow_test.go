package daemon

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/dataplane"
	"orch/engine/api"
	"orch/engine/membership/datadir"
)

func link(name string, addresses ...string) Link { return Link{name: name, addresses: addresses} }

func TestFollowAddress(t *testing.T) {
	// A step has the host's links and route at some time, and the address that it advertises then.
	type step struct {
		links []Link
		route string
		want  string // followed by "lost" or "foreign", if it isn't the host's
	}
	private, renumbered, public := link("eth1", "10.0.0.11"), link("eth1", "10.0.0.21"), link("eth0", "192.0.2.7")
	docker := Link{name: "docker0", addresses: []string{"172.17.0.1"}, inner: true}
	start := step{[]Link{public, private}, "192.0.2.7", "10.0.0.11"}
	for name, c := range map[string]struct {
		guessed bool
		steps   []step
	}{
		"a new lease": {true, []step{start, {[]Link{public, renumbered}, "192.0.2.7", "10.0.0.21"}}},
		"a second address": {
			true, []step{start, {[]Link{link("eth1", "10.0.0.5", "10.0.0.11")}, "10.0.0.5", "10.0.0.11"}},
		},
		"the route picks among several": {
			true, []step{start, {[]Link{link("eth1", "10.0.0.5", "10.0.0.6")}, "10.0.0.6", "10.0.0.6"}},
		},
		"no network yet": {true, []step{
			start, {[]Link{docker}, "172.17.0.1", "10.0.0.11 lost"}, {[]Link{docker, renumbered}, "", "10.0.0.21"},
		}},
		"another link stands in until its own is back": {true, []step{
			start, {[]Link{public}, "192.0.2.7", "192.0.2.7"}, {[]Link{public}, "", "192.0.2.7"}, start,
		}},
		"the address moves to a bond": {true, []step{
			start, {[]Link{link("bond0", "10.0.0.11")}, "", "10.0.0.11"},
			{[]Link{link("bond0", "10.0.0.11"), renumbered}, "10.0.0.21", "10.0.0.11"},
		}},
		"changed before the first start": {true, []step{{[]Link{renumbered}, "10.0.0.21", "10.0.0.21"}}},
		"chosen": {
			false, []step{start, {[]Link{renumbered}, "10.0.0.21", "10.0.0.11 lost"}, start},
		},
		// An older version's guess looks the same.
		"chosen, and forwarded by a router": {false, []step{{[]Link{renumbered}, "10.0.0.21", "10.0.0.11 foreign"}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := datadir.Settings{Advertise: "10.0.0.11:4000", Listen: "10.0.0.11:4747", Guessed: c.guessed}
			moved := false
			for i, step := range c.steps {
				var a dataplane.Address
				s, a = followAddress(s, step.links, step.route)
				got := a.Host
				if a.Lost {
					got += " lost"
				} else if len(a.Own) > 0 {
					got += " foreign"
				}
				moved = moved || a.Host != "10.0.0.11"
				require.Equal(t, step.want, got, "step %d", i)
				require.Equal(t, []string{a.Host + ":4000", a.Host + ":4747"}, []string{s.Advertise, s.Listen})
				require.Equal(t, moved, s.Moved)
				require.NotContains(t, a.Own, "172.17.0.1")
				again, _ := followAddress(s, step.links, step.route)
				require.Equal(t, s, again, "step %d, repeated", i)
			}
		})
	}
}

// member returns the data folder of a worker whose cluster has the engines e1 and e2.
func member(t *testing.T, s datadir.Settings) *datadir.Folder {
	f, err := datadir.Open(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(f.Close)
	require.NoError(t, f.SetSettings(s))
	require.NoError(t, f.SetMembership(&api.Membership{ClusterId: "c", NodeId: f.ID, Engines: []*api.Peer{
		{NodeId: "e1", Name: "e1", Address: "127.0.0.1:1"}, {NodeId: "e2", Name: "e2", Address: "127.0.0.2:1"},
	}}))
	return f
}

func TestAdvertise(t *testing.T) {
	f := member(t, datadir.Settings{Advertise: "10.0.0.11:4000", Listen: ":4747", Guessed: true, Link: "eth0"})
	for _, c := range []struct{ host, want string }{
		{"n1.example.com", "n1.example.com:4000"}, {"fd00::1", "[fd00::1]:4000"}, {"", "127.0.0.1:4000"},
	} {
		address, err := Advertise(f, c.host)
		require.NoError(t, err)
		require.Equal(t, c.want, address)
		s, err := f.Settings()
		require.NoError(t, err)
		require.Equal(t, datadir.Settings{Advertise: c.want, Listen: ":4747", Guessed: c.host == "", Moved: true}, s)
	}
	_, err := Advertise(member(t, datadir.Settings{}), "10.0.0.11")
	require.ErrorContains(t, err, "orch cluster init")
}

func TestOnlyEnginesTellTheirAddress(t *testing.T) {
	d := &Daemon{folder: member(t, datadir.Settings{}), log: slog.New(slog.DiscardHandler)}
	d.engineMoved("a worker", "127.0.0.8:1")
	d.engineMoved("e2", "127.0.0.9:1")
	require.Equal(t, "127.0.0.1:1 127.0.0.9:1", strings.Join(d.engines(), " "))
}

func TestAPartRestartsAtANewAddress(t *testing.T) {
	d, failure, runs := &Daemon{}, errors.New("cannot listen"), 0
	err := d.restartOnMove(func(ctx context.Context) error {
		if runs++; runs == 3 {
			return failure
		}
		d.advertised.moved.Set()
		<-ctx.Done()
		return ctx.Err()
	})(t.Context())
	require.Equal(t, failure, err)
}

// The address is on none of this machine's links (RFC 5737).
func TestOnlyAnAddressThatTheHostHadIsLost(t *testing.T) {
	s := datadir.Settings{Advertise: "203.0.113.7:4747"}
	require.Empty(t, OwnLostAddress(member(t, s)))
	s.Link = "eth0"
	require.Contains(t, OwnLostAddress(member(t, s)), "no longer has the address 203.0.113.7")
}
