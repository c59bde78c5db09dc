package dataplane

import (
	"errors"
	"fmt"
	"maps"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/sockets"
	"orch/engine/api"
	"orch/internal/testneed"
)

// newNamespace returns a network namespace without any process, and its path.
func newNamespace(t *testing.T) (ns netns.NsHandle, path string) {
	testneed.Root(t)
	created := make(chan error)
	go func() {
		runtime.LockOSThread()
		own, err := netns.Get()
		if err == nil {
			defer own.Close()
			ns, err = netns.New()
			err = errors.Join(err, netns.Set(own))
		}
		created <- err
	}()
	if err := <-created; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ns.Close() })
	return ns, fmt.Sprintf("/proc/self/fd/%d", ns)
}

// newNarrowPath returns the path of a namespace that reaches 10.1.0.3. That is only a kernel, as with a node of any
// version. Its link drops frames above 1300 bytes in silence, apart from the four that a veth leaves for a VLAN tag.
func newNarrowPath(t *testing.T) string {
	_, here := newNamespace(t)
	other, there := newNamespace(t)
	configure := func(path, address string, mtu int) error {
		return sockets.InNamespace(path, func() error {
			link, err := netlink.LinkByName("eth0")
			if err != nil {
				return err
			}
			a, _ := netlink.ParseAddr(address)
			return errors.Join(netlink.AddrAdd(link, a), netlink.LinkSetMTU(link, mtu), netlink.LinkSetUp(link))
		})
	}
	err := sockets.InNamespace(here, func() error {
		return netlink.LinkAdd(&netlink.Veth{
			LinkAttrs: netlink.LinkAttrs{Name: "eth0"}, PeerName: "eth0", PeerNamespace: netlink.NsFd(other),
		})
	})
	err = errors.Join(err, configure(here, "10.1.0.2/24", 1370), configure(there, "10.1.0.3/24", 1300))
	if err != nil {
		t.Fatal(err)
	}
	awaitReply(t, here, "10.1.0.3")
	return here
}

// awaitReply waits until an address answers pings from a namespace. The kernel activates a new link in the background,
// and drops its frames until then. If the ARP request is among them, the next one takes a second.
func awaitReply(t *testing.T, namespace, address string) {
	ping := volley{sizes: []int{smallestPacket}, timeout: checkTimeout}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		require.NoError(c, sockets.InNamespace(namespace, func() error {
			answered, _ := ping.send(t.Context(), address)
			assert.Equal(c, echoes{true}, answered)
			return nil
		}))
	}, time.Minute, 10*time.Millisecond)
}

func TestFramesBetweenTasks(t *testing.T) {
	here := newNarrowPath(t)
	for name, c := range map[string]struct {
		mtu     int32
		targets []string
		want    string
	}{
		"one of two replies": {1300, []string{"10.1.0.4", "10.1.0.3"}, "frames reach its tasks on s/a (1300 bytes)"},
		"too large":          {1370, []string{"10.1.0.3"}, "1370 bytes don't: the largest that arrive have 130"},
		"no reply":           {1300, []string{"10.1.0.4"}, "no reply from 10.1.0.4: the cause is unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := endpoints.Probe{
				Network: &api.EndpointNetwork{Id: "s/a", Mtu: c.mtu}, Namespace: here,
				Targets: map[string][]string{"m": c.targets},
			}
			results := []probed{probe(t.Context(), p)}
			if got := describe(stillValid(results, []endpoints.Probe{p})); !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// An outage that ends or begins between the large and the small pings of a check says nothing about the MTU.
func TestAnOutageIsNotBlamedOnTheMTU(t *testing.T) {
	here := newNarrowPath(t)
	targets := map[string][]string{"m": {"10.1.0.3"}}
	ended := probed{
		Probe:         endpoints.Probe{Network: &api.EndpointNetwork{Id: "s/a", Mtu: 1300}, Targets: targets},
		missedByLarge: maps.Clone(targets),
	}
	var begun, narrow error
	err := sockets.InNamespace(here, func() error {
		ended.measureLargest(t.Context())
		begun = checkSize(t.Context(), &api.EndpointNode{MeshAddress: "10.1.0.4"}, 1300)
		narrow = checkSize(t.Context(), &api.EndpointNode{MeshAddress: "10.1.0.3"}, 1370)
		return nil
	})
	require.NoError(t, err)
	assert.Contains(t, describe([]probed{ended}), "frames reach its tasks")
	assert.ErrorContains(t, begun, "stopped answering during the check")
	assert.ErrorContains(t, narrow, "packets of 1370 bytes don't")
}

func describe(results []probed) (text string) {
	reportProbes(results, []*api.EndpointNode{{Id: "m"}}, func(_, _ string, err error, good string) {
		text += fmt.Sprintln(err, good)
	})
	return text
}

// A task that stops during the check is not an outage.
func TestChangesDuringTheCheck(t *testing.T) {
	probeOf := func(task, target string) endpoints.Probe {
		return endpoints.Probe{
			Network: &api.EndpointNetwork{Id: "s/a"}, Task: task, Targets: map[string][]string{"m": {target}},
		}
	}
	for name, now := range map[string][]endpoints.Probe{
		"the target was replaced": {probeOf("1", "10.1.0.4")},
		"the sender was replaced": {probeOf("2", "10.1.0.3")},
		"the network is gone":     nil,
	} {
		failed := probed{Probe: probeOf("1", "10.1.0.3"), missedByLarge: map[string][]string{"m": {"10.1.0.3"}}}
		if got := describe(stillValid([]probed{failed}, now)); got != "" {
			t.Errorf("%s: %s", name, got)
		}
	}
}
