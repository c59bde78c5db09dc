package eval

import (
	"strings"
	"testing"
)

const carelessStrategy = `def careless(r, count = 1):
    r.surge("canary", count)
    r.wait_healthy("canary")
    r.trafic(new = 10)
    r.traffic(new = 50)
    if not r.wait_healthy(r.slots()).ok:
        return r.fail("rollback")
    return r.succeed()

def other(r):
    r.anything()
    r.run("x")

stack("s", services = [
    service("a", image = "x", update = rollout(strategy = careless)),
    service("b", image = "x", update = rollout(strategy = careless), ports = [port(80, publish = 80)]),
])
`

func TestLintStrategies(t *testing.T) {
	found, err := LintText("x.star", []byte(carelessStrategy))
	if err != nil || len(found) != 2 {
		t.Fatalf("got %v, %v", found, err)
	}
	if d := found[0]; d.Line != 3 || d.Rule != "result" ||
		!strings.Contains(d.Message, "the result of r.wait_healthy") {
		t.Errorf("got %v", d)
	}
	if d := found[1]; d.Line != 4 || d.Rule != "attribute" || d.Hint != `did you mean "traffic"?` {
		t.Errorf("got %v", d)
	}
}

// Only requests can be mirrored.
func TestMirrorWithoutHTTP(t *testing.T) {
	r, err := evalJSON(t, `def dark(r):
    r.surge("dark", 1)
    r.traffic(new = 0, mirror = 10)
    return r.succeed()

careful = rollout(strategy = dark)
stack("s", services = [
    service("a", image = "x", update = careful, ports = [port(80, publish = 80)]),
    service("b", image = "x", update = careful, ports = [port(80, publish = 81, protocol = "http")]),
    service("c", image = "x", update = careful, ports = [80], routes = [route("c.example.com", tls = "internal")]),
    service("d", image = "x", update = careful, ports = [80], routes = [route("d.example.com", tls = "passthrough")]),
])
`, "")
	if err != nil || len(r.Warnings) != 2 || r.Warnings[0].Line != 3 ||
		!strings.Contains(r.Warnings[0].Message, `r.traffic mirrors nothing of service "a"`) ||
		!strings.Contains(r.Warnings[1].Message, `r.traffic mirrors nothing of service "d"`) {
		t.Errorf("got %v, %v", r, err)
	}
}

// Only published ports get traffic.
func TestTrafficWithoutPorts(t *testing.T) {
	r, err := evalJSON(t, carelessStrategy, "")
	if err != nil || len(r.Warnings) != 1 || r.Warnings[0].Line != 5 ||
		r.Warnings[0].Message != `r.traffic does nothing for service "a", which publishes no port` {
		t.Errorf("got %v, %v", r, err)
	}
}

func TestTrafficWithOnlyPortsOfRoles(t *testing.T) {
	r, err := evalJSON(t, `def halves(r):
    r.traffic(new = 50)
    return r.succeed()

def db(name, *ports):
    return service(name, image = "x", update = rollout(strategy = halves), roles = {"primary": health.tcp(80)},
        ports = list(ports))

stack("s", services = [
    db("a", port(80, publish = 80, role = "primary")),
    db("b", port(80, publish = 81, role = "primary"), port(82, publish = 82)),
])
`, "")
	if err != nil || len(r.Warnings) != 1 ||
		r.Warnings[0].Message != `r.traffic does nothing for service "a", which publishes only ports with a role` {
		t.Errorf("got %v, %v", r, err)
	}
}
