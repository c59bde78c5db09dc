package overlay

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/vishvananda/netlink"

	"orch/engine/api"
	"orch/internal/wake"
)

// Run restores devices that other programs change, and retries what has failed, until ctx ends.
// Devices stay.
func (o *Overlay) Run(ctx context.Context) error {
	var retries sync.WaitGroup
	defer retries.Wait()
	retries.Go(func() {
		o.failed.Each(ctx, func() {
			if wake.Sleep(ctx, retry) {
				o.resync()
			}
		})
	})
	for ctx.Err() == nil {
		if err := o.watch(ctx); err != nil && ctx.Err() == nil {
			o.Logger.Warn("cannot watch links", "error", err)
			wake.Sleep(ctx, retry)
		}
	}
	return ctx.Err()
}

// watch applies everything again whenever one of orch's links changes, until ctx or the subscription ends.
func (o *Overlay) watch(ctx context.Context) error {
	links := make(chan netlink.LinkUpdate, 64)
	done := make(chan struct{})
	defer close(done)
	var failed error
	err := netlink.LinkSubscribeWithOptions(links, done, netlink.LinkSubscribeOptions{
		ErrorCallback: func(err error) { failed = err }, ReceiveBufferSize: burst, ReceiveBufferForceSize: true,
	})
	if err != nil {
		return err
	}
	o.resync() // after subscribing, so that no change is missed
	for {
		select {
		case <-ctx.Done():
			go func() { // netlink's goroutine can only end if its updates are received
				for range links {
				}
			}()
			return ctx.Err()
		case l, ok := <-links:
			if !ok {
				if failed != nil {
					return failed
				}
				return errors.New("the kernel ended the subscription")
			}
			if !o.concerns(l.Attrs().Name) {
				continue
			}
			wake.Sleep(ctx, settle)
			discardPending(links) // one resync covers them all
			o.resync()
		}
	}
}

// discardPending receives the updates that are waiting.
func discardPending(links <-chan netlink.LinkUpdate) {
	for {
		select {
		case _, isOpen := <-links:
			if !isOpen {
				return // the subscription has ended, which watch notices next
			}
		default:
			return
		}
	}
}

func (o *Overlay) concerns(link string) bool {
	return strings.HasPrefix(link, "orb") || strings.HasPrefix(link, "orv") || link == o.Mesh.Device()
}

// Check makes Run restore the routes to the mesh's peers if another program has removed some, as systemd-networkd does
// when it restarts. That changes no link, so watch doesn't notice it.
func (o *Overlay) Check() {
	o.mu.Lock()
	peers := len(o.meshed.GetPeers())
	o.mu.Unlock()
	if peers == 0 {
		return
	}
	link, err := netlink.LinkByName(o.Mesh.Device())
	if err != nil {
		return // watch notices that the device is gone
	}
	routes, err := netlink.RouteList(link, netlink.FAMILY_V4)
	if err == nil && len(routes) < peers {
		o.failed.Set()
	}
}

// resync applies everything again, including the mesh.
func (o *Overlay) resync() {
	o.changing.Lock()
	defer o.changing.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.meshed = nil // so that the mesh is set up again although its settings are the same
	o.sync(func(*api.OverlayNetwork) bool { return true })
	o.sweep()
}

// sweep removes devices that have lost their bridge and whose networks were removed while this
// process didn't run; o.mu is held.
func (o *Overlay) sweep() {
	if o.want == nil {
		return
	}
	wanted := map[string]bool{}
	for _, n := range o.want.Networks {
		wanted[device(n.Vni)] = true
	}
	links, err := o.kernel.LinkList()
	if err != nil {
		return // the next change of links retries
	}
	for _, l := range links {
		v, ok := l.(*netlink.Vxlan)
		isOurs := ok && v.Name == device(uint32(v.VxlanId))
		if isOurs && v.MasterIndex == 0 && !wanted[v.Name] {
			_ = o.kernel.LinkDel(l)
		}
	}
}
