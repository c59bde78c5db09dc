package cluster

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"orch/cmd/e2e"
)

// servePort is the variable that turns the test program into a task, see serve.
const servePort = "ORCH_TEST_SERVE_PORT"

// serve responds to requests with the response of $UPSTREAM, or else with "data". Several tasks may have its port, as
// all nodes are on one machine.
func serve(port string) {
	shared := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		// If it fails, so does the second task's Listen.
		return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) })
	}}
	l, err := shared.Listen(context.Background(), "tcp", "127.0.0.1:"+port)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("listening")
	log.Fatal(http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/long" { // it lasts as long as its upload
			fmt.Println("uploading")
			_, _ = io.Copy(io.Discard, r.Body)
		}
		body := "data"
		if upstream := os.Getenv("UPSTREAM"); upstream != "" && r.URL.Path != "/health" {
			body = fetch(upstream)
		}
		fmt.Fprint(w, body)
	})))
}

// fetch returns the body of a response, or the error. It uses a new connection, so that the client retries nothing.
func fetch(url string) string {
	client := http.Client{Timeout: e2e.Awaited, Transport: &http.Transport{DisableKeepAlives: true}}
	r, err := client.Get(url)
	if err != nil {
		return err.Error()
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}

const sleepingShop = `
def server(name, number, env = {}, **rest):
    return service(name, command = [%q, %q], env = env | {%q: str(number)},
        health = health.http("/health", port = number, interval = "200ms", start_period = "10m"),
        update = rollout(monitor = "0s"), **rest)

db = server("db", %[4]d, ports = [%[4]d], replicas = autoscale(min = 0, max = 1))
web = server("web", %[5]d, {"UPSTREAM": db.url(%[4]d)}, depends_on = [ready(db)],
    ports = [port(%[5]d, publish = %[6]d, protocol = "http", host_ip = "127.0.0.1")],
    replicas = autoscale(min = 0, max = 2, requests = 2, sleep_after = "2s", ignore = ["/health"]))
stack("shop", services = [db, web])
`

// A service and its database sleep, and requests wake both, even right after the leader has died. None is lost.
func TestSleepWakeAndScaleUp(t *testing.T) {
	f := newFleet(t)
	program, err := os.Executable()
	e2e.Must(t, err)
	published, path := e2e.FreePort(t), filepath.Join(f.dir, "shop.star")
	playbook := fmt.Sprintf(sleepingShop, program, f.word, servePort, e2e.FreePort(t), e2e.FreePort(t), published)
	e2e.Must(t, os.WriteFile(path, []byte(playbook), 0o600))
	url := fmt.Sprint("http://127.0.0.1:", published)

	f.init("n1") // only one node on this machine can listen on the published port, and this one is first
	f.on("n1", "run", path)
	token := f.token("n1", "engine")
	f.join("n2", "n1", token)
	f.join("n3", "n1", token)
	f.voters("n1", "n1", "n2", "n3")

	sleep := func() {
		t.Helper()
		f.eventually("both services sleep", func() bool {
			return fetch(url+"/health") == "asleep\n" && len(e2e.Processes(f.word)) == 0
		})
	}
	request := func() {
		var all sync.WaitGroup
		for range 5 {
			all.Go(func() {
				if got := fetch(url); got != "data" {
					t.Errorf("a request got %q", got)
				}
			})
		}
		all.Wait()
	}
	sleep()
	starts := strings.Count(f.on("n1", "logs", "shop/db"), "listening")
	request()
	sleep()
	if got := f.on("n2", "logs", "shop/db"); starts == 0 || strings.Count(got, "listening") != starts+1 {
		t.Errorf("after %d starts and one more, the log of the sleeping service is %q", starts, got)
	}
	lead := f.leader("n1")
	for ; lead == "n1"; lead = f.leader("n1") { // the node that holds the requests has to survive
		f.kill("n1")
		f.eventually("another engine leads", func() bool { return f.leader("n2") != "n1" })
		f.start("n1")
		f.voters("n1", "n1", "n2", "n3")
	}
	f.kill(lead)
	request()
	f.eventually("the load adds a task", func() bool {
		for range 5 {
			request()
		}
		out, _ := f.try("n1", "service", "ls") // it fails during an election
		return t.Failed() || strings.Contains(out, " 2/2")
	})
	e2e.Says(t, f.on("n1", "service", "scaling", "shop/web"),
		"no requests for 2s", "a request arrived at node n1", "requests/s at 2 for each task")
	e2e.Says(t, f.on("n1", "service", "scaling", "shop/db"), "shop/web needs it")
}

const idleWorker = `
def none(s):
    return 0

stack("clock", services = [service("idle", command = ["sleep", "600"], update = rollout(monitor = "0s"),
    replicas = autoscale(min = 0, max = 1, policy = none, down_after = "1s"))])
`

// A command wakes a service through a follower and keeps it awake under the next leader. A request outlasts the usual
// drain period of a task that is scaled away.
func TestScalingInterruptsNoWork(t *testing.T) {
	f := newFleet(t)
	program, err := os.Executable()
	e2e.Must(t, err)
	published, path := e2e.FreePort(t), filepath.Join(f.dir, "shop.star")
	playbook := fmt.Sprintf(sleepingShop, program, f.word, servePort, e2e.FreePort(t), e2e.FreePort(t), published)
	e2e.Must(t, os.WriteFile(path, []byte(playbook), 0o600))
	clock := filepath.Join(f.dir, "clock.star")
	e2e.Must(t, os.WriteFile(clock, []byte(idleWorker), 0o600))
	f.three()
	lead := f.leader("n1")
	at := f.other(lead)
	shows := func(text string, args ...string) {
		t.Helper()
		f.eventually("orch shows "+text, func() bool {
			out, _ := f.try(at, args...) // it fails during an election
			return strings.Contains(out, text)
		})
	}
	f.on(at, "node", "pause", lead)
	f.on(at, "run", path)
	shows("asleep: db, web", "status")
	f.on(at, "cp", "shop/db:"+path, filepath.Join(f.dir, "copy"))
	shows("asleep: db, web", "status")

	input, typed, err := os.Pipe()
	e2e.Must(t, err)
	defer input.Close()
	defer typed.Close()
	command, ended := f.command(at, "exec", "-i", "shop/db", "--", "head", "-n1"), make(chan error, 1)
	command.Stdin = input
	go func() { ended <- command.Run() }()
	shows("head ...", "events")
	f.kill(lead)
	f.start(lead)
	url := fmt.Sprint("http://127.0.0.1:", published)
	f.eventually("web responds", func() bool { return fetch(url) == "data" })
	shows("asleep: web", "status")
	f.on(at, "run", clock) // db would have followed web long before this service sleeps
	shows("asleep", "status", "clock")
	fmt.Fprintln(typed, "done")
	e2e.Must(t, <-ended)
	shows("asleep: db, web", "status")

	body, upload := io.Pipe()
	defer upload.Close()
	const uploads = 20 // so that both tasks get some
	status := make(chan string, uploads)
	f.eventually("web responds", func() bool { return fetch(url) == "data" })
	f.on(at, "service", "scale", "shop/web=2")
	for range uploads { // all at once, because the proxy ends an upload that stalls for too long
		go func() {
			r, err := http.Post(url+"/long", "text/plain", io.MultiReader(strings.NewReader("start"), body))
			if err != nil {
				status <- err.Error()
				return
			}
			defer r.Body.Close()
			status <- r.Status
		}()
	}
	f.eventually("the uploads arrive", func() bool {
		return strings.Count(f.on(at, "logs", "shop/web"), "uploading") == uploads
	})
	e2e.Says(t, f.on(at, "service", "scale", "shop/web=1"), "still finishing requests")
	e2e.Says(t, f.on(at, "ps", "shop/web"), "scaled away")
	upload.Close()
	for range uploads {
		e2e.Says(t, <-status, "200 OK")
	}
}
