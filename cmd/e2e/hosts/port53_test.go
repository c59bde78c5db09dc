package hosts

import (
	"fmt"
	"strings"

	"orch/cmd/e2e"
)

// askByDatagram prints the address from which the test server behind port 53 of $1 gets a datagram.
const askByDatagram = `exec 3<>/dev/udp/$1/53; printf client >&3; timeout 3 head -n1 <&3`

// port53 publishes the port of the nodes' own DNS servers, which another stack already uses.
func (w *world) port53() {
	w.Deploy("earlier", `mode = "global", ports = [8888]`)
	w.Deploy("resolver", `ports = [port(8888, publish = 53, protocol = p) for p in ["tcp", "udp"]]`)
	client := w.Hosts[0]
	for _, h := range w.Hosts { // two of them relay
		w.Eventually("the client's address is kept through "+h.Name, func() bool {
			byTCP, _ := w.get(client, fmt.Sprintf("http://%s:53/client", h.Addr))
			byUDP, _ := e2e.On(w.T, client, "bash", "-c", askByDatagram, "bash", h.Addr).Output()
			want := client.Addr + ":"
			return strings.HasPrefix(byTCP, want) && strings.HasPrefix(string(byUDP), want)
		})
	}
	w.Doctor(client).Healed() // it resolves names in tasks
	w.Remove("resolver")
	w.Deploy("resolver", `mode = "global", ports = [port(8888, publish = 53, protocol = p, mode = "host")
        for p in ["tcp", "udp"]]`)
	w.Doctor(client).Healed()
	w.Remove("resolver")
	w.Remove("earlier")
}
