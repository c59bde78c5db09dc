package firewall

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"orch/agent/dataplane/transparent"
	"orch/engine/api"
)

// answer replies to each datagram on a port with what reply returns for its sender.
func (p *place) answer(t *testing.T, port int, reply func(from netip.Addr) string) {
	var c *net.UDPConn
	p.must(t, func() (err error) {
		c, err = net.ListenUDP("udp4", &net.UDPAddr{Port: port})
		return err
	})
	t.Cleanup(func() { c.Close() })
	go func() { // ends with the socket
		for {
			_, from, err := c.ReadFromUDPAddrPort(make([]byte, 1))
			if err != nil {
				return
			}
			_, _ = c.WriteToUDPAddrPort([]byte(reply(from.Addr())), from)
		}
	}()
}

func (p *place) dial(t *testing.T, network, address string, source netip.Addr) (c net.Conn) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	p.must(t, func() (err error) {
		c, err = transparent.Dial(ctx, network, address, source)
		return err
	})
	t.Cleanup(func() { c.Close() })
	return c
}

func query(t *testing.T, c net.Conn) string {
	t.Helper()
	require.NoError(t, c.SetDeadline(time.Now().Add(time.Minute)))
	_, err := c.Write([]byte("?"))
	require.NoError(t, err)
	b := make([]byte, 100)
	n, err := c.Read(b)
	require.NoError(t, err)
	return string(b[:n])
}

// masquerade adds a rule that masquerades everything, as VPN servers do.
func masquerade() error {
	c := new(nftables.Conn)
	table := c.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: "other"})
	chain := c.AddChain(&nftables.Chain{
		Table: table, Name: "out", Type: nftables.ChainTypeNAT, Hooknum: nftables.ChainHookPostrouting,
		Priority: nftables.ChainPriorityNATSource,
	})
	c.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{&expr.Masq{}}})
	return c.Flush()
}

func TestATaskSeesItsClient(t *testing.T) {
	host, f := newPlace(t), newFirewall(t)
	task := host.task(t, "br7", "10.7.0.1", "10.7.0.9")
	task.listen(t, 25)
	task.answer(t, 25, netip.Addr.String)
	var before []netlink.Rule
	host.must(t, func() (err error) {
		before, err = netlink.RuleList(netlink.FAMILY_V4)
		return errors.Join(err, masquerade(), f.RouteReplies(),
			os.WriteFile("/proc/sys/net/ipv4/conf/all/rp_filter", []byte("1"), 0o644),
			os.WriteFile("/proc/sys/net/ipv4/conf/all/src_valid_mark", []byte("1"), 0o644))
	})
	sees := func(client netip.Addr) {
		t.Helper()
		host.dial(t, "tcp", "10.7.0.9:25", client)
		require.Equal(t, client.String(), query(t, host.dial(t, "udp", "10.7.0.9:25", client)))
	}
	findPath := func() (path transparent.Path) {
		host.must(t, func() (err error) {
			path, err = transparent.FindPath(fmt.Sprintf("/proc/self/fd/%d", int(task.ns)), "10.7.0.9")
			return err
		})
		return path
	}
	client := netip.MustParseAddr("203.0.113.7")
	require.Equal(t, transparent.Path{Address: "10.7.0.9"}, findPath())
	sees(client)

	// The next agent process keeps the rules, and restores them.
	f = newFirewall(t)
	host.must(t, func() error {
		f.Internal(nil)
		err := errors.Join(write(f.Table, nil), f.removeRoutingRules())
		f.Check()
		return err
	})
	sees(client)

	// A task on internal networks has no default route.
	task.must(t, func() error { return netlink.RouteDel(&netlink.Route{Gw: net.ParseIP("10.7.0.1")}) })
	require.Equal(t, transparent.Path{Address: "10.7.0.9", Unrouted: true}, findPath())
	host.must(t, func() error { return f.Attach(&api.InternalNetwork{Vni: 7, Gateway: "10.7.0.1"}) })
	sees(transparent.StandIn)

	host.must(t, func() error {
		err := errors.Join(newFirewall(t).Remove(), newFirewall(t).Remove())
		after, _ := netlink.RuleList(netlink.FAMILY_V4)
		if there, _ := read(f.Table); len(there) > 0 || len(after) != len(before) {
			return fmt.Errorf("left: %v, %v", there, after)
		}
		return err
	})
}

func TestQueriesAreRedirected(t *testing.T) {
	host, f := newPlace(t), newFirewall(t)
	task := host.task(t, "br7", "10.7.0.1", "10.7.0.9")
	host.answer(t, api.DNSPort, func(netip.Addr) string { return "service" })
	host.answer(t, api.SpareDNSPort, func(netip.Addr) string { return "orch" })
	host.listen(t, api.SpareDNSPort)
	networks := []*api.InternalNetwork{{Vni: 7, Gateway: "10.7.0.1"}}
	host.must(t, func() error { f.Internal(networks); return nil })
	old := task.dial(t, "udp", "10.7.0.1:53", netip.Addr{})
	require.Equal(t, "service", query(t, old))

	host.must(t, func() error { return f.RedirectDNS([]string{"10.7.0.1"}) })
	require.Equal(t, "orch", query(t, old), "on a socket that was in use")
	task.dial(t, "tcp", "10.7.0.1:53", netip.Addr{})

	f = newFirewall(t) // of the next agent process
	host.must(t, func() error { f.Internal(networks); return nil })
	require.True(t, f.RedirectsDNS())
	later := host.task(t, "br8", "10.8.0.1", "10.8.0.9")
	host.must(t, func() error { return f.AttachGateway("10.8.0.1") })
	for p, gateway := range map[*place]string{task: "10.7.0.1:53", later: "10.8.0.1:53"} {
		require.Equal(t, "orch", query(t, p.dial(t, "udp", gateway, netip.Addr{})))
	}
}
