package dataplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/vishvananda/netlink"

	"orch/agent/dataplane/firewall"
	"orch/agent/dataplane/overlay"
	"orch/agent/dataplane/proxy"
	"orch/agent/dataplane/wireguard"
	"orch/internal/atomicfile"
)

// Files of the data plane in the data folder.
const (
	ownerFile = "dataplane.json"
	portsFile = "inside.json"
)

// Owner is the node that a data plane belongs to. Its processes, devices and rules outlive the agent, but they must not
// outlive the node: other nodes refuse its connections, and its ports would stay taken.
type Owner struct {
	Cluster string `json:"cluster"` // id
	Node    string `json:"node"`    // id
}

// device returns the name of the owner's mesh device, after which its firewall rules are named, too.
func (o Owner) device() string { return wireguard.Name(o.unique()) }

func (o Owner) unique() string { return o.Cluster + " " + o.Node }

// mark returns the alias of the bridges of the owner's cluster.
func (o Owner) mark() string { return "orch " + o.Cluster }

// Claim makes this node the owner of a data folder's data plane, and removes that of an earlier node. It must be called
// before New.
func (o Owner) Claim(ctx context.Context, dir string) error {
	path := filepath.Join(dir, ownerFile)
	previous, isRecorded := readOwner(path)
	if isRecorded && previous == o {
		return nil
	}
	var err error
	if isRecorded {
		err = previous.Remove(ctx, dir)
	} else {
		// The folder is new, or from a version that didn't record the owner. Only its mesh key then shows which devices
		// earlier nodes have left. Their proxy is replaced like any of another version.
		err = removeDevices(ctx, dir, o.device())
	}
	if err != nil {
		err = fmt.Errorf("cannot remove what an earlier node left on this host: %w", err)
	}
	b, _ := json.Marshal(o) // strings can always be encoded
	return errors.Join(err, atomicfile.WriteFile(path, b, 0o600))
}

func readOwner(path string) (o Owner, isRecorded bool) {
	content, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(content, &o) != nil {
		return Owner{}, false
	}
	return o, true
}

// EndProxy ends the proxy of a data folder, in which no agent may be running. The next agent starts a new one.
func EndProxy(ctx context.Context, dir string) error {
	return (&proxy.Proxy{Dir: filepath.Join(dir, proxy.Folder)}).End(ctx)
}

// Remove ends this node's proxy and mesh, and removes its devices, firewall rules, keys and tables. No agent may be
// running in the data folder. Tasks and their bridges stay.
func (o Owner) Remove(ctx context.Context, dir string) error {
	err := EndProxy(ctx, dir)
	if os.Geteuid() == 0 { // others create no devices and no rules
		bridges, failed := o.disconnect()
		err = errors.Join(err, failed, removeDevice(ctx, o.device(), bridges...), removeDevices(ctx, dir, o.device()))
	}
	if err != nil {
		return err // the files stay, so that Claim tries again
	}
	for _, name := range slices.Concat(wireguard.KeyFiles(), []string{portsFile, ownerFile}) {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}

// disconnect disconnects the bridges of the owner's cluster from other hosts, and returns their names.
func (o Owner) disconnect() (bridges []string, err error) {
	lock, err := lockHost(o.Cluster)
	if errors.Is(err, errNotAlone) {
		return nil, nil // the bridges are that other node's
	}
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	links, err := netlink.LinkList()
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("cannot list this host's links: %w", err)
	}
	for _, l := range links {
		if l.Attrs().Alias == o.mark() {
			bridges = append(bridges, l.Attrs().Name)
		}
	}
	return bridges, overlay.Disconnect(links, bridges)
}

// removeDevices removes the mesh devices that use a data folder's key, with their rules, except for one.
func removeDevices(ctx context.Context, dir, except string) (err error) {
	for _, name := range wireguard.Others(dir, except) {
		err = errors.Join(err, removeDevice(ctx, name))
	}
	return err
}

// removeDevice removes a mesh device and the firewall rules of its node, also those for some bridges.
func removeDevice(ctx context.Context, name string, bridges ...string) error {
	rules := &firewall.Firewall{Table: name, Bridge: overlay.Bridge}
	admission := &firewall.Admission{Firewall: rules, Mesh: name}
	return errors.Join(wireguard.Remove(ctx, name), admission.Remove(bridges...), rules.Remove())
}
