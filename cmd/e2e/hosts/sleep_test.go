package hosts

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/cmd/internal/testhosts/autoscaled"
)

//orch:covers agent/dataplane engine/dispatch engine/control/scale

// sleepyShop runs on n1, so that requests to other nodes have to be relayed, and a hung n3 takes no task with it.
const sleepyShop = `common = dict(
    image = "` + e2e.Image + `", constraints = ["node.hostname == n1"], reschedule_after = "1h",
    health = health.http("/health", port = 8888), update = rollout(monitor = "0s"),
)
db = service("db", replicas = autoscale(min = 0, max = 1), mounts = [mount(volume("data"), "/data")], **common)
web = service(
    "web", ports = [8888], env = {"PORT": param("port", default = "8888")}, depends_on = [ready(db)],
    replicas = autoscale(
        min = 0, max = 2, requests = 100, down_after = "2s", sleep_after = "2s", warm_up = "1s", ignore = ["/health"],
    ),
    routes = [
        route("shop.example.com", tls = "off"),
        route("shop.example.com", path = "/admin", tls = "off", allow = ["192.0.2.0/24"]),
    ],
    **common
)
stack("shop", services = [db, web])
`

const shopWeb, shopDB, shopHost = "shop/web", "shop/db", "shop.example.com"

// A web service and its database sleep and wake. `bench -cluster -only scaling` does that a hundred times under load.
func TestServicesSleepAndWake(t *testing.T) {
	t.Parallel()
	all := newWorld(t)
	shop := autoscaled.Attach(all.Set)
	n1, n2, n3 := all.Hosts[0], all.Hosts[1], all.Hosts[2]
	playbook := filepath.Join(all.Dir, "shop.star")
	e2e.Must(t, os.WriteFile(playbook, []byte(sleepyShop), 0o644))
	all.Orch(n1, "run", playbook)
	all.order(n1, "apples,", "apples,")

	all.parts([]part{
		{"an open stream keeps it awake, and its CPU time is reported", func(w *world) { w.keptAwake(shop) }},
		{"ignored and refused requests don't wake it, and the doctor finds nothing", func(w *world) {
			e2e.Must(w.T, shop.AwaitAsleep(w.Context(), shopWeb, shopDB))
			since := time.Now()
			for _, h := range w.Hosts {
				if status, text := w.visit(h, "/health"); status != http.StatusOK || text != "asleep\n" {
					w.Errorf("%s responds to the ignored path with %d %q", h.Name, status, text)
				}
				if status, text := w.visit(h, "/admin"); status != http.StatusForbidden {
					w.Errorf("%s responds to the guarded path with %d %q", h.Name, status, text)
				}
			}
			w.Doctor(n2).Healed()
			if left := w.Containers("shop", w.Hosts...); len(left) > 0 {
				w.Errorf("containers are running: %v", left)
			}
			now, err := shop.Scaling(w.Context(), shopWeb)
			e2e.Must(w.T, err)
			if changes := autoscaled.ChangesSince(now, since); len(changes) > 0 {
				w.Errorf("the count has changed: %v", changes)
			}
		}},
		{"a request to another node wakes both, with the data", func(w *world) {
			w.order(n2, "pears,", "apples,pears,")
		}},
		{"a hung agent keeps the count from falling", func(w *world) {
			w.Orch(n1, "service", "scale", shopWeb+"=2")
			w.heldByHung(shop, n3)
		}},
		{"a bad version fails although the service sleeps", func(w *world) {
			e2e.Must(w.T, shop.AwaitAsleep(w.Context(), shopWeb, shopDB))
			out, err := w.Command(n1, "run", playbook, "--set", "port=none").CombinedOutput()
			if err == nil || !strings.Contains(string(out), "unknown port") {
				w.Fatalf("the release ended with %v:\n%s", err, out)
			}
			w.order(n3, "plums,", "apples,pears,plums,")
		}},
		{"its network stays while it sleeps, and goes with the stack", func(w *world) {
			hasNetwork := func() bool {
				out, err := e2e.On(w.T, n1, "docker", "network", "ls").CombinedOutput()
				e2e.Must(w.T, err)
				return strings.Contains(string(out), "orch_shop_default")
			}
			e2e.Must(w.T, shop.AwaitAsleep(w.Context(), shopWeb, shopDB))
			if !hasNetwork() {
				w.Error("the next wake has to create the network")
			}
			w.Orch(n3, "cluster", "leave") // what a node keeps for the next wake doesn't hold it back
			w.Orch(n1, "stack", "rm", "shop")
			w.Eventually("the network is gone", func() bool { return !hasNetwork() })
		}},
	}...)
}

// visit gets a path of the shop from a host.
func (w *world) visit(h *testhosts.Host, path string) (status int, text string) {
	w.Helper()
	status, text, err := autoscaled.Send(w.Context(), h, shopHost, path, nil)
	e2e.Must(w.T, err)
	return status, text
}

// order has the web service add an item to a file of the database, and checks what the file then holds.
func (w *world) order(h *testhosts.Host, item, want string) {
	w.Helper()
	status, text := w.visit(h, "/ask?within=1m&url="+url.QueryEscape("http://db:8888/file?path=/data/orders&add="+item))
	if status != http.StatusOK || text != want {
		w.Fatalf("%s responds with %d %q, want %q", h.Name, status, text, want)
	}
}

// keptAwake uploads a byte at a time, until the service has been measured for much longer than its sleep_after.
func (w *world) keptAwake(shop *autoscaled.Cluster) {
	body, upload := io.Pipe()
	defer upload.Close()
	response := make(chan string, 1)
	go func() {
		status, text, err := autoscaled.Send(w.Context(), w.Hosts[2], shopHost, "/take", body)
		response <- fmt.Sprint(status, " ", strings.TrimSpace(text), " ", err)
	}()
	size := 0
	_, err := shop.Await(w.Context(), shopWeb, "stays awake and uses CPU time", func(s *autoscaled.Scaling) bool {
		if _, err := upload.Write([]byte{'x'}); err != nil {
			w.Fatalf("the stream was cut: %s", <-response)
		}
		size++
		// A new leader lets nothing sleep during its first five measurements.
		first := slices.IndexFunc(s.Load.GetInFlight(), func(n float32) bool { return n > 0 })
		measured := len(s.Load.GetInFlight())
		if first < 0 || measured < max(first, 5)+3 {
			return false
		}
		if slices.Contains(s.Load.Count[first+1:], 0) {
			w.Fatalf("it has slept: %v", s)
		}
		return s.Now.GetCpus() > 0
	})
	e2e.Must(w.T, err)
	e2e.Must(w.T, upload.Close())
	if got, want := <-response, fmt.Sprintf("200 %d <nil> <nil>", size); got != want {
		w.Errorf("the upload ended with %q, want %q", got, want)
	}
}

// heldByHung unpins a service that has two tasks and no load, while the agent of a host hangs.
func (w *world) heldByHung(shop *autoscaled.Cluster, hung *testhosts.Host) {
	e2e.Must(w.T, hung.Signal(syscall.SIGSTOP, "orch"))
	w.Eventually("the count is unpinned", func() bool {
		return w.Command(w.Hosts[0], "service", "scale", shopWeb, "--auto").Run() == nil
	})
	_, err := shop.Await(w.Context(), shopWeb, "is held by "+hung.Name, func(s *autoscaled.Scaling) bool {
		return s.Scale.GetCount() < 2 || strings.Contains(s.Held, "node "+hung.Name)
	})
	e2e.Must(w.T, err)
	now, err := shop.AwaitDecisions(w.Context(), shopWeb, 2) // longer than down_after
	e2e.Must(w.T, err)
	if now.Scale.GetCount() != 2 {
		w.Errorf("the count has fallen: %v", now.Scale)
	}
	w.Doctor(w.Hosts[0]).Finds("node " + hung.Name + ": it has been down")
	e2e.Must(w.T, hung.Signal(syscall.SIGCONT, "orch"))
	w.Whole()
}
