package network

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/dataplane/ingress"
	"orch/engine/api"
	"orch/internal/child"
	"orch/internal/wake"
)

// Child processes run this program with one of these as first argument.
const (
	Backend child.Kind = "bench-backend" // PORT
	Ingress child.Kind = "bench-ingress" // TCP-PORT HTTP-PORT HTTPS-PORT CERTIFICATE BACKEND-PORT...
)

// BackendMain is the main function of Backend.
func BackendMain(args []string) error {
	raiseLimit()
	body := []byte(strings.Repeat("x", 200))
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(body) })
	return http.ListenAndServe("127.0.0.1:"+args[0], handler)
}

// IngressMain is the main function of Ingress.
func IngressMain(args []string) error {
	raiseLimit()
	p := &ingress.Publisher{Logger: slog.New(slog.DiscardHandler)}
	var targets []*api.Target
	for i, port := range args[4:] {
		targets = append(targets, &api.Target{TaskId: strconv.Itoa(i), Address: "127.0.0.1:" + port, Version: "v"})
	}
	number := func(text string) uint32 { n, _ := strconv.Atoi(text); return uint32(n) }
	route := func(port, protocol string) *api.Route {
		return &api.Route{
			HostIp: "127.0.0.1", Port: number(port), Protocol: protocol, Targets: targets, Service: "s/web",
		}
	}
	certificate, err := readCertificate(args[3])
	if err == nil {
		err = p.Certify([]*api.NameCertificate{certificate})
	}
	if err != nil {
		return err
	}
	p.Publish([]*api.Route{
		route(args[0], api.ProtocolTCP), route(args[1], api.ProtocolHTTP), route(args[2], api.ProtocolHTTPS),
	})
	return p.Run(context.Background())
}

// raiseLimit allows this process and its children to have many connections. If that
// fails, HAProxy reports how many it needs.
func raiseLimit() {
	_ = unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 1 << 18, Max: 1 << 18})
}

// rig has two backends behind HAProxy, behind nginx (HTTPS only) and behind orch's ingress.
type rig struct {
	dir      string
	children []*exec.Cmd
	pids     map[string]int    // of the proxies, by name
	at       map[string]string // addresses, by the name of the listener
}

// newRig returns a rig in which everything listens.
func newRig(ctx context.Context) (r *rig, err error) {
	raiseLimit()
	r = &rig{pids: map[string]int{}, at: map[string]string{}}
	defer func() {
		if err != nil {
			r.close()
		}
	}()
	if r.dir, err = os.MkdirTemp("", "orch-bench-"); err != nil {
		return nil, err
	}
	ports, err := r.choosePorts("backend 1", "backend 2", "haproxy tcp", "haproxy http", "haproxy https", "nginx https",
		"orch tcp", "orch http", "orch https")
	if err != nil {
		return nil, err
	}
	certificate := filepath.Join(r.dir, "localhost.pem")
	if err := writeCertificate(certificate); err != nil {
		return nil, err
	}
	config := fmt.Sprintf(`global
    maxconn 8000
    nbthread %d
defaults
    timeout connect 5s
    timeout client 5m
    timeout server 5m
frontend t
    mode tcp
    bind 127.0.0.1:%s
    default_backend t
frontend h
    mode http
    option forwardfor
    bind 127.0.0.1:%s
    bind 127.0.0.1:%s ssl crt %s alpn h2,http/1.1
    default_backend h
backend t
    mode tcp
    balance leastconn
    server a 127.0.0.1:%s
    server b 127.0.0.1:%s
backend h
    mode http
    balance leastconn
    http-reuse always
    server a 127.0.0.1:%s
    server b 127.0.0.1:%s
`, 2, ports["haproxy tcp"], ports["haproxy http"], ports["haproxy https"], certificate,
		ports["backend 1"], ports["backend 2"], ports["backend 1"], ports["backend 2"])
	file := filepath.Join(r.dir, "haproxy.cfg")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		return nil, err
	}
	nginx, err := writeNginx(r.dir, certificate, ports)
	if err != nil {
		return nil, err
	}
	self := child.Executable()
	for _, c := range []struct {
		name string
		argv []string
	}{
		{"", []string{self, string(Backend), ports["backend 1"]}},
		{"", []string{self, string(Backend), ports["backend 2"]}},
		{"haproxy", []string{"haproxy", "-db", "-f", file}},
		{"nginx", []string{"nginx", "-c", nginx, "-p", r.dir, "-e", "stderr"}},
		{"orch", []string{
			self, string(Ingress), ports["orch tcp"], ports["orch http"], ports["orch https"], certificate,
			ports["backend 1"], ports["backend 2"],
		}},
	} {
		if err := r.start(ctx, c.name, c.argv...); err != nil {
			return nil, err
		}
	}
	return r, r.ready(ctx)
}

// choosePorts gives listeners free addresses, and returns their ports.
func (r *rig) choosePorts(listeners ...string) (map[string]string, error) {
	ports := map[string]string{}
	for _, name := range listeners {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close() // once all ports are chosen, so that none is chosen twice
		r.at[name] = l.Addr().String()
		_, ports[name], _ = net.SplitHostPort(r.at[name])
	}
	return ports, nil
}

// start starts a program that ends with the rig. A proxy has a name.
func (r *rig) start(ctx context.Context, name string, argv ...string) error {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	end := syscall.SIGKILL
	if argv[0] == "nginx" {
		end = syscall.SIGTERM // it has to end its workers
	}
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: end}
	cmd.Cancel = func() error { return cmd.Process.Signal(end) }
	if err := cmd.Start(); err != nil {
		return err
	}
	r.children, r.pids[name] = append(r.children, cmd), cmd.Process.Pid
	return nil
}

// ready waits until everything listens.
func (r *rig) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for name, at := range r.at {
		for {
			c, err := net.Dial("tcp", at)
			if err == nil {
				c.Close()
				break
			}
			if !wake.Sleep(ctx, 20*time.Millisecond) {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

func (r *rig) close() {
	for _, c := range r.children {
		_ = c.Cancel()
		_ = c.Wait()
	}
	_ = os.RemoveAll(r.dir)
}

// loadSeconds is how long each proxy gets load in a round.
const loadSeconds = 3

// measure returns the requests per second that a proxy answers, and its CPU time for each in microseconds. That is 0
// without a proxy.
func (r *rig) measure(ctx context.Context, proxy, url string, flags ...string) (rate, cost float64, err error) {
	_, before, _ := usage(r.pids[proxy])
	rate, err = load(ctx, url, flags...)
	_, after, _ := usage(r.pids[proxy])
	return rate, float64((after - before).Microseconds()) / rate / loadSeconds, err
}

// load returns how many requests per second wrk gets answered.
func load(ctx context.Context, url string, flags ...string) (float64, error) {
	args := append([]string{"-t1", "-c64", fmt.Sprintf("-d%ds", loadSeconds)}, flags...)
	out, err := exec.CommandContext(ctx, "wrk", append(args, url)...).CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("wrk: %w: %s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), "Requests/sec:"); ok {
			return strconv.ParseFloat(strings.TrimSpace(rest), 64)
		}
		if strings.Contains(line, "Non-2xx") {
			return 0, fmt.Errorf("wrk: %s", line)
		}
	}
	return 0, fmt.Errorf("unexpected output of wrk: %s", out)
}

// proxies measures the proxies in alternating rounds, so that the machine's other
// load affects all alike.
func (b *bench) proxies(ctx context.Context) error {
	r, err := newRig(ctx)
	if err != nil {
		return err
	}
	defer r.close()
	for _, flags := range [][]string{nil, {"-H", "Connection: close"}} {
		got, costs := map[string][]float64{}, map[string][]float64{}
		for range b.Rounds {
			for _, who := range []string{
				"backend 1", "haproxy tcp", "orch tcp", "haproxy http", "orch http", "haproxy https", "nginx https",
				"orch https",
			} {
				url := "http://" + r.at[who] + "/"
				if strings.HasSuffix(who, "https") {
					_, port, _ := net.SplitHostPort(r.at[who])
					url = "https://localhost:" + port + "/" // wrk asks for that name's certificate
				}
				rate, cost, err := r.measure(ctx, strings.Fields(who)[0], url, flags...)
				if err != nil {
					return fmt.Errorf("%s: %w", who, err)
				}
				got[who], costs[who] = append(got[who], rate), append(costs[who], cost)
			}
		}
		const goal = "1.0"
		kind := "keep-alive"
		if flags != nil {
			kind = "a connection per request"
		}
		compare := func(mode, peer, than, goal string) {
			b.addRatio(fmt.Sprintf("%s, %s: requests/s, compared with %s", mode, kind, than), "%.0f",
				median(got["orch "+mode]), median(got[peer]), goal)
			if cost := median(costs[peer]); cost > 0 { // what else the machine does hardly affects it
				b.addRatio("  CPU time per request", "%.0f µs", median(costs["orch "+mode]), cost, "")
			}
		}
		compare("tcp", "haproxy tcp", "HAProxy", goal)
		compare("http", "haproxy http", "HAProxy", goal)
		compare("https", "haproxy https", "HAProxy", goal)
		compare("https", "nginx https", "nginx", goal)
		compare("tcp", "backend 1", "no proxy", "")
	}
	return nil
}

// manyIdle connections need fewer than the 20,000 open files that are a common limit
// of a process.
const manyIdle = 7_500

// idle measures the memory of each proxy with many idle connections.
func (b *bench) idle(ctx context.Context) error {
	for _, mode := range []string{"tcp", "http", "https"} {
		peers, goal := []string{"haproxy"}, "at most 2"
		if mode == "https" {
			peers, goal = []string{"haproxy", "nginx"}, "at most 1.3"
		}
		grown := map[string]float64{}
		for _, who := range append(peers, "orch") {
			r, err := newRig(ctx)
			if err != nil {
				return err
			}
			grown[who], err = r.hold(ctx, who, mode)
			r.close()
			if err != nil {
				return fmt.Errorf("%s %s: %w", who, mode, err)
			}
		}
		for _, peer := range peers {
			b.rows = append(b.rows, row{
				mode + ": memory per 10,000 idle connections, compared with " + peer,
				mib(grown["orch"]), mib(grown[peer]), fmt.Sprintf("%.2f", grown["orch"]/grown[peer]), goal,
			})
		}
	}
	return nil
}

// mib extrapolates the memory of manyIdle connections to 10,000.
func mib(grown float64) string {
	return fmt.Sprintf("%.0f MiB", grown/manyIdle*10_000/(1<<20))
}

// hold opens the connections, sends one request on each, and returns by how many
// bytes the proxy's memory has grown.
func (r *rig) hold(ctx context.Context, who, mode string) (float64, error) {
	before, _, err := usage(r.pids[who])
	if err != nil {
		return 0, err
	}
	var all []net.Conn
	defer func() {
		for _, c := range all {
			c.Close()
		}
	}()
	answer := make([]byte, 4096)
	for i := range manyIdle {
		// One local address has too few ports for all connections.
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+i%100))}}
		c, err := d.DialContext(ctx, "tcp", r.at[who+" "+mode])
		if err != nil {
			return 0, fmt.Errorf("after %d: %w", i, err)
		}
		all = append(all, c)
		if mode == "https" {
			c = tls.Client(c, &tls.Config{ServerName: "localhost", InsecureSkipVerify: true})
		}
		if _, err := c.Write([]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n")); err != nil {
			return 0, err
		}
		if _, err := c.Read(answer); err != nil {
			return 0, fmt.Errorf("after %d: %w", i, err)
		}
	}
	after, _, err := usage(r.pids[who])
	return after - before, err
}
