package bootstrap

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"orch/engine/api"
)

// `.ci/vm` runs the commands with the real firewalls.
func TestFirewallCommands(t *testing.T) {
	worker := &HostState{Host: &Host{Addr: "10.0.0.1", Role: api.RoleAgent}}
	const save = "# Add the same rules to the file that your firewall loads at boot."
	for fw, want := range map[Firewall][]string{
		{firewallUFW, ""}: {
			"ufw allow 5001/tcp", "ufw allow 5002/udp",
			"ufw allow proto udp from 10.0.0.2 to any port 4750", "ufw allow proto udp from fd00::3 to any port 4750",
		},
		{firewallFirewalld, "work"}: {
			"firewall-cmd --permanent --zone=work --add-port=5001/tcp",
			"firewall-cmd --permanent --zone=work --add-port=5002/udp",
			"firewall-cmd --permanent --zone=work --add-rich-rule=" +
				"'rule family=ipv4 source address=10.0.0.2 port port=4750 protocol=udp accept'",
			"firewall-cmd --permanent --zone=work --add-rich-rule=" +
				"'rule family=ipv6 source address=fd00::3 port port=4750 protocol=udp accept'",
			"firewall-cmd --reload",
		},
		{firewallIptables, ""}: {
			"iptables -I INPUT -p tcp --dport 5001 -j ACCEPT", "iptables -I INPUT -p udp --dport 5002 -j ACCEPT",
			"iptables -I INPUT -s 10.0.0.2 -p udp --dport 4750 -j ACCEPT",
			"ip6tables -I INPUT -s fd00::3 -p udp --dport 4750 -j ACCEPT", save,
		},
		{firewallNftables, "inet filter input"}: {
			"nft insert rule inet filter input tcp dport 5001 accept",
			"nft insert rule inet filter input udp dport 5002 accept",
			"nft insert rule inet filter input ip saddr 10.0.0.2 udp dport 4750 accept",
			"nft insert rule inet filter input ip6 saddr fd00::3 udp dport 4750 accept", save,
		},
	} {
		got := fw.commands(worker.endpoints(&Options{Port: 5000}), []string{"10.0.0.2", "fd00::3"})
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("%s: %s", fw.Kind, d)
		}
	}
}
