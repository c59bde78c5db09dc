package vip

import (
	"errors"
	"maps"
	"net"
	"os"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// forgetAfter is the delay after a change until UDP flows to removed targets are deleted, so
// that many changes are handled together.
const forgetAfter = 200 * time.Millisecond

// forgetLater schedules the deletion of flows to some targets; a.mu is held.
func (a *Addresses) forgetLater(path string, targets map[string]bool) {
	if len(targets) == 0 {
		return
	}
	if len(a.gone) == 0 { // otherwise the timer is already running
		a.gone = map[string]map[string]bool{}
		time.AfterFunc(forgetAfter, a.forgetPending)
	}
	if a.gone[path] == nil {
		a.gone[path] = map[string]bool{}
	}
	maps.Copy(a.gone[path], targets)
}

// forgetPending deletes the flows that forgetLater has collected.
func (a *Addresses) forgetPending() {
	a.mu.Lock()
	all := a.gone
	a.gone = nil
	a.mu.Unlock()
	for path, targets := range all {
		if err := forgetIn(path, targets); err != nil && !errors.Is(err, os.ErrNotExist) {
			a.Logger.Warn("datagrams may still go to tasks that stop", "namespace", path, "error", err)
		}
	}
}

func forgetIn(path string, targets map[string]bool) error {
	ns, err := netns.GetFromPath(path)
	if err != nil {
		return err
	}
	defer ns.Close()
	return forget(ns, targets)
}

// forget deletes the kernel's UDP flows to addresses, so that the next datagram gets another
// target. TCP connections stay, see Reset. Finding flows takes the kernel 10 ms for each namespace,
// however few it has, so the rules record which targets were sent datagrams at all.
func forget(ns netns.NsHandle, gone map[string]bool) error {
	r, err := begin(int(ns), 0)
	if err != nil {
		return err
	}
	all, err := r.conn.GetSetElements(r.sets[udpTargets])
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(e nftables.SetElement) bool { return !gone[net.IP(e.Key).String()] })
	if len(all) == 0 {
		return nil
	}
	h, err := netlink.NewHandleAt(ns, unix.NETLINK_NETFILTER)
	if err != nil {
		return err
	}
	defer h.Close()
	if _, err = h.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, flowsTo(gone)); err != nil {
		return err
	}
	if err := r.conn.SetDeleteElements(r.sets[udpTargets], all); err != nil {
		return err
	}
	return r.conn.Flush()
}

// flowsTo matches UDP flows whose destination was translated to one of the addresses.
type flowsTo map[string]bool

// MatchConntrackFlow implements netlink.CustomConntrackFilter.
func (f flowsTo) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	return flow.Forward.Protocol == unix.IPPROTO_UDP && f[flow.Reverse.SrcIP.String()]
}
