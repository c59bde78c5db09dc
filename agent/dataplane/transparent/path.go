package transparent

import (
	"fmt"
	"net"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// Path is how this host reaches a task so that the task's replies come back to it.
type Path struct {
	Address  string // of the task
	Unrouted bool   // only replies to StandIn come back
}

// FindPath returns the path to a task, given its network namespace and one of its addresses. Like Docker, it prefers
// the network with the task's default route. A task that doesn't route all clients through this host gets a route to
// StandIn. The error is os.ErrNotExist if the task has ended.
func FindPath(namespace, address string) (Path, error) {
	task, err := enter(namespace)
	if err != nil {
		return Path{}, err
	}
	defer task.Close()
	routed, err := routedAddress(task)
	if err != nil || routed != nil {
		return Path{Address: routed.String()}, err
	}
	toTask, err := netlink.RouteGet(net.ParseIP(address))
	if err != nil {
		return Path{}, fmt.Errorf("this host has no route to %s: %w", address, err)
	}
	back := &netlink.Route{Dst: netlink.NewIPNet(StandIn.AsSlice()), Gw: toTask[0].Src}
	if err := task.RouteReplace(back); err != nil {
		return Path{}, fmt.Errorf("cannot add a route to %s: %w", StandIn, err)
	}
	return Path{Address: address, Unrouted: true}, nil
}

func enter(namespace string) (*netlink.Handle, error) {
	task, err := netns.GetFromPath(namespace)
	if err != nil {
		return nil, err
	}
	defer task.Close()
	host, err := netns.Get()
	if err != nil {
		return nil, err
	}
	defer host.Close()
	if task.Equal(host) { // a process of the host has the task's pid now
		return nil, os.ErrNotExist
	}
	return netlink.NewHandleAt(task, unix.NETLINK_ROUTE)
}

// routedAddress returns a task's address on the network of its default route. It returns nil if that doesn't lead
// through this host, or if the task is also attached to a LAN, whose clients it would answer directly.
func routedAddress(task *netlink.Handle) (net.IP, error) {
	links, err := task.LinkList()
	isOnLAN := func(l netlink.Link) bool { return l.Type() == "macvlan" || l.Type() == "ipvlan" }
	if err != nil || slices.ContainsFunc(links, isOnLAN) {
		return nil, err
	}
	// A filter for the empty destination selects the default routes.
	routes, err := task.RouteListFiltered(netlink.FAMILY_V4, &netlink.Route{}, netlink.RT_FILTER_DST)
	if err != nil || len(routes) == 0 || routes[0].Gw == nil {
		return nil, err
	}
	gateway := routes[0].Gw
	if own, err := netlink.RouteGet(gateway); err != nil || own[0].Type != unix.RTN_LOCAL {
		return nil, nil // without a route to it, it isn't this host's address either
	}
	toGateway, err := task.RouteGet(gateway)
	if err != nil {
		return nil, err
	}
	return toGateway[0].Src, nil
}
