package daemon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestChooseAddress(t *testing.T) {
	eth := Link{name: "eth0", addresses: []string{"10.0.0.11"}}
	lan := Link{name: "eth1", addresses: []string{"192.168.1.5"}}
	docker := Link{name: "docker0", addresses: []string{"172.17.0.1"}, inner: true}
	unplugged := Link{name: "eth2", addresses: []string{"10.9.0.1"}, down: true}
	two := Link{name: "eth0", addresses: []string{"10.0.0.11", "10.0.0.12"}}
	for name, c := range map[string]struct {
		links               []Link
		route, want, others string
	}{
		"the only one":                  {[]Link{eth}, "", "10.0.0.11", ""},
		"containers and cables out":     {[]Link{docker, eth, unplugged}, "", "10.0.0.11", ""},
		"the default route decides":     {[]Link{eth, lan}, "192.168.1.5", "192.168.1.5", "10.0.0.11 (eth0)"},
		"also on one link":              {[]Link{two}, "10.0.0.12", "10.0.0.12", "10.0.0.11 (eth0)"},
		"a VPN may have the route":      {[]Link{eth, docker}, "172.17.0.1", "10.0.0.11", ""},
		"nothing decides":               {[]Link{eth, lan}, "", "", ""},
		"a VPN's route decides nothing": {[]Link{eth, lan, docker}, "172.17.0.1", "", ""},
		"only containers":               {[]Link{docker}, "172.17.0.1", "", ""},
		"nothing":                       {[]Link{unplugged}, "", "", ""},
	} {
		got, others, err := chooseAddress(c.links, c.route)
		if got != c.want || FormatLinks(others) != c.others || (err == nil) != (c.want != "") {
			t.Errorf("%s: %q, others %q, %v", name, got, FormatLinks(others), err)
		}
	}
	_, _, err := chooseAddress([]Link{eth, lan}, "")
	if err == nil || !strings.Contains(err.Error(), "10.0.0.11 (eth0), 192.168.1.5 (eth1)") {
		t.Errorf("several: %v", err)
	}
}

// TestInnerLinks: sysfs shows which links lead to containers or a VPN.
func TestInnerLinks(t *testing.T) {
	sys := t.TempDir()
	put := func(path, text string) {
		t.Helper()
		path = filepath.Join(sys, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	put("eth0/uevent", "INTERFACE=eth0\n")
	put("eth0/device/vendor", "")
	put("wlan0/uevent", "DEVTYPE=wlan\nINTERFACE=wlan0\n")
	put("docker0/uevent", "DEVTYPE=bridge\nINTERFACE=docker0\n")
	put("docker0/brif/veth1/state", "")
	put("br0/uevent", "DEVTYPE=bridge\nINTERFACE=br0\n")
	put("br0/brif/eth0/state", "")
	put("br0/brif/vnet0/state", "")
	put("wg0/uevent", "DEVTYPE=wireguard\nINTERFACE=wg0\n")
	put("tun0/tun_flags", "0x1\n")
	put("flannel.1/uevent", "DEVTYPE=vxlan\nINTERFACE=flannel.1\n")
	put("cali12/uevent", "INTERFACE=cali12\n")
	for name, want := range map[string]bool{
		"eth0": false, "wlan0": false, "br0": false,
		"docker0": true, "wg0": true, "tun0": true, "flannel.1": true, "cali12": true,
	} {
		if got := isInner(filepath.Join(sys, name)); got != want {
			t.Errorf("%s leads inward: %t", name, got)
		}
	}
}
