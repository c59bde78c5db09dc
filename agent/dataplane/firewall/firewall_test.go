package firewall

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"orch/engine/api"
	"orch/internal/testneed"
)

// place is a network namespace; do runs a function in it.
type place struct {
	ns netns.NsHandle
	do func(func() error) error
}

func newPlace(t *testing.T) *place {
	testneed.Root(t)
	work, results := make(chan func() error), make(chan error)
	p := &place{do: func(f func() error) error { work <- f; return <-results }}
	go func() { // its thread ends with it, and so does the namespace
		runtime.LockOSThread()
		for f := range work {
			results <- f()
		}
	}()
	t.Cleanup(func() { close(work) })
	p.must(t, func() (err error) {
		if p.ns, err = netns.New(); err != nil {
			return err
		}
		return up("lo")
	})
	t.Cleanup(func() { p.ns.Close() })
	return p
}

func (p *place) must(t *testing.T, f func() error) {
	t.Helper()
	if err := p.do(f); err != nil {
		t.Fatal(err)
	}
}

func up(link string) error {
	l, err := netlink.LinkByName(link)
	if err != nil {
		return err
	}
	return netlink.LinkSetUp(l)
}

func addr(link, cidr string) error {
	l, err := netlink.LinkByName(link)
	if err != nil {
		return err
	}
	a, err := netlink.ParseAddr(cidr)
	if err != nil {
		return err
	}
	return netlink.AddrAdd(l, a)
}

// task connects a new place to a bridge of host. Its default route leads to the host, which
// a task with NET_ADMIN can set up on any network.
func (host *place) task(t *testing.T, bridge, gateway, address string) *place {
	task := newPlace(t)
	host.must(t, func() error {
		b := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: bridge}}
		if err := netlink.LinkAdd(b); err != nil {
			return err
		}
		if err := addr(bridge, gateway+"/24"); err != nil {
			return err
		}
		port := &netlink.Veth{
			LinkAttrs: netlink.LinkAttrs{Name: bridge + "p", MasterIndex: b.Index},
			PeerName:  "eth0", PeerNamespace: netlink.NsFd(task.ns),
		}
		if err := netlink.LinkAdd(port); err != nil {
			return err
		}
		if err := up(bridge + "p"); err != nil {
			return err
		}
		return up(bridge)
	})
	task.must(t, func() error {
		if err := addr("eth0", address+"/24"); err != nil {
			return err
		}
		if err := up("eth0"); err != nil {
			return err
		}
		return netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP(gateway)})
	})
	return task
}

// listen accepts connections on some ports of all addresses.
func (p *place) listen(t *testing.T, ports ...int) {
	for _, port := range ports {
		var l net.Listener
		p.must(t, func() (err error) {
			l, err = net.Listen("tcp4", fmt.Sprintf(":%d", port))
			return err
		})
		t.Cleanup(func() { l.Close() })
		go func() { // ends with the listener
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				c.Close()
			}
		}()
	}
}

// reaches returns those of the addresses that accept a connection. A leading "!" marks one
// that is expected not to.
func (p *place) reaches(addresses ...string) string {
	var all []string
	for _, a := range addresses {
		_ = p.do(func() error {
			within := time.Minute
			if strings.HasPrefix(a, "!") {
				within = 200 * time.Millisecond // dropped packets only show as a timeout
			}
			c, err := net.DialTimeout("tcp4", strings.TrimPrefix(a, "!"), within)
			if err == nil {
				c.Close()
				all = append(all, strings.TrimPrefix(a, "!"))
			}
			return nil
		})
	}
	return strings.Join(all, " ")
}

func newFirewall(t *testing.T) *Firewall {
	bridge := func(vni uint32) string { return fmt.Sprint("br", vni) }
	return &Firewall{Table: "orch-test", Bridge: bridge, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
}

func TestInternalNetworksReachNothingElse(t *testing.T) {
	host := newPlace(t)
	host.must(t, func() error {
		if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o644); err != nil {
			return err
		}
		return addr("lo", "192.0.2.1/32") // another address of the host
	})
	inside, other := host.task(t, "br7", "10.7.0.1", "10.7.0.9"), host.task(t, "br8", "10.8.0.1", "10.8.0.9")
	host.listen(t, 22, 53, 20001)
	inside.listen(t, 80)
	other.listen(t, 80)
	f := newFirewall(t)
	outside := []string{"10.7.0.1:22", "10.8.0.1:22", "192.0.2.1:22", "192.0.2.1:53", "10.8.0.9:80"}
	closed := make([]string, len(outside))
	for i, a := range outside {
		closed[i] = "!" + a
	}
	openly := func(when string) {
		t.Helper()
		if got, want := inside.reaches(outside...), strings.Join(outside, " "); got != want {
			t.Errorf("%s it reaches %q, want %q", when, got, want)
		}
	}
	openly("without rules")
	network := &api.InternalNetwork{Vni: 7, Gateway: "10.7.0.1", Open: []*api.OpenPort{{Port: 20001}}}
	alone := func(when string) {
		t.Helper()
		if got := inside.reaches(closed...); got != "" {
			t.Errorf("%s it reaches %s", when, got)
		}
		if got, want := inside.reaches("10.7.0.1:53", "10.7.0.1:20001"), "10.7.0.1:53 10.7.0.1:20001"; got != want {
			t.Errorf("%s it reaches %q, want %q", when, got, want)
		}
		if got := other.reaches("!10.7.0.9:80"); got != "" {
			t.Errorf("%s a task on another network reaches %s", when, got)
		}
		if got := other.reaches("192.0.2.1:22"); got == "" {
			t.Errorf("%s a task on another network doesn't reach the host", when)
		}
		if got := host.reaches("10.7.0.9:80"); got == "" {
			t.Errorf("%s the host doesn't reach its task", when)
		}
	}
	host.must(t, func() error { return f.Attach(network) })
	alone("attached,")
	host.must(t, func() error { f.Internal([]*api.InternalNetwork{network}); return nil })
	alone("known,")
	host.must(t, func() error { // as a restart of the host's own firewall does
		c, err := nftables.New()
		if err != nil {
			return err
		}
		c.FlushRuleset()
		return c.Flush()
	})
	openly("after a flush")
	host.must(t, func() error { f.Check(); return nil })
	alone("checked,")
	host.must(t, func() error { f.Internal(nil); return nil })
	openly("after the network has gone")
	host.must(t, func() error {
		if there, err := read(f.Table); len(there) > 0 || err != nil {
			return fmt.Errorf("left: %v, %w", there, err)
		}
		return nil
	})
}

// A table that is up to date isn't written again: the rules keep their handles.
func TestRulesAreWrittenOnce(t *testing.T) {
	host := newPlace(t)
	f := newFirewall(t)
	var all []*api.InternalNetwork
	const networks = 2000 // the elements for these don't fit into one netlink message of 64 KiB
	for vni := range uint32(networks) {
		all = append(all, &api.InternalNetwork{Vni: vni + 1, Gateway: "10.7.0.1"})
	}
	handle := func(f *Firewall) (n uint64) {
		t.Helper()
		host.must(t, func() error {
			if err := f.RestrictPort(4751, "mesh"); err != nil {
				return err
			}
			f.Internal(all)
			c, err := nftables.New()
			if err != nil {
				return err
			}
			table := &nftables.Table{Family: nftables.TableFamilyINet, Name: f.Table}
			rules, err := c.GetRules(table, &nftables.Chain{Name: "input"})
			if err != nil || len(rules) == 0 {
				return fmt.Errorf("no rules: %w", err)
			}
			n = rules[0].Handle
			return nil
		})
		return n
	}
	first := handle(f)
	if again := handle(f); again != first {
		t.Error("written again")
	}
	if again := handle(&Firewall{Table: f.Table, Bridge: f.Bridge, Logger: f.Logger}); again != first {
		t.Error("written again by the next agent process, which starts without any networks")
	}
}
