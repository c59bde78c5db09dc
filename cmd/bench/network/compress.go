package network

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"orch/agent/dataplane/ingress"
	"orch/engine/api"
)

// compression measures compressed responses beside nginx's gzip at its default level, which is its fastest. Both are
// proxies for another nginx that serves files; orch's ingress runs in this process.
func (b *bench) compression(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "orch-bench-")
	if err != nil {
		return err
	}
	r := &rig{dir: dir, pids: map[string]int{"orch": os.Getpid()}, at: map[string]string{}}
	defer r.close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := writePages(ctx, dir); err != nil {
		return err
	}
	if err := r.startCompressing(ctx); err != nil {
		return err
	}
	host, port, _ := net.SplitHostPort(r.at["orch"])
	number, _ := strconv.Atoi(port)
	p := &ingress.Publisher{Logger: slog.New(slog.DiscardHandler)}
	p.Publish([]*api.Route{{
		HostIp: host, Port: uint32(number), Protocol: api.ProtocolHTTP, Service: "s/web",
		Targets: []*api.Target{{TaskId: "files", Address: r.at["files"], Version: "v"}},
		Rule:    &api.Rule{Host: host, Path: "/", Compress: &api.Compression{Encodings: []string{"zstd", "gzip"}}},
	}})
	done := make(chan struct{})
	go func() { defer close(done); _ = p.Run(ctx) }()
	defer func() { cancel(); <-done }()
	if err := r.ready(ctx); err != nil {
		return err
	}
	for _, page := range [][2]string{{"small.json", "4 KiB of JSON"}, {"large.txt", "100 KiB of source code"}} {
		if err := b.compare(ctx, r, page[0], page[1]); err != nil {
			return err
		}
	}
	return nil
}

// writePages writes the files to compress.
func writePages(ctx context.Context, dir string) error {
	root, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output()
	if err != nil {
		return fmt.Errorf("go env GOROOT: %w", err)
	}
	source, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(root)), "src/net/http/server.go"))
	if err != nil {
		return err
	}
	var list []byte
	for r := rand.New(rand.NewPCG(1, 2)); len(list) < 4<<10; {
		list = fmt.Appendf(list, `{"id":%d,"sku":"%08x","price":%.2f,"in_stock":%t,"updated":"2026-%02d-%02d"},`,
			r.IntN(1e6), r.Uint32(), 100*r.Float64(), r.IntN(2) == 0, 1+r.IntN(12), 1+r.IntN(28))
	}
	if err := os.WriteFile(filepath.Join(dir, "small.json"), list, 0o600); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "large.txt"), source[:min(len(source), 100<<10)], 0o600)
}

// startCompressing chooses the addresses, and starts the nginx that serves files and the one that compresses them.
func (r *rig) startCompressing(ctx context.Context) error {
	if _, err := r.choosePorts("files", "nginx", "orch"); err != nil {
		return err
	}
	for name, server := range map[string]string{
		"files": "root " + r.dir + "; sendfile on; types { application/json json; text/plain txt; }",
		"nginx": `gzip on; gzip_types application/json text/plain; gzip_vary on; proxy_buffers 8 32k;
        location / { proxy_pass http://files; proxy_http_version 1.1; proxy_set_header Connection ""; }`,
	} {
		file := filepath.Join(r.dir, name+".conf")
		config := fmt.Appendf(nil, `user root; worker_processes 2; daemon off; pid %[1]s.pid; error_log stderr crit;
events {}
http {
    access_log off; keepalive_requests 100000000;
    client_body_temp_path %[1]s.d; proxy_temp_path %[1]s.d; fastcgi_temp_path %[1]s.d;
    uwsgi_temp_path %[1]s.d; scgi_temp_path %[1]s.d;
    upstream files { server %[2]s; keepalive 256; keepalive_requests 100000000; }
    server {
        listen %[3]s;
        %[4]s
    }
}
`, file, r.at["files"], r.at[name], server)
		if err := os.WriteFile(file, config, 0o600); err != nil {
			return err
		}
		if err := r.start(ctx, name, "nginx", "-c", file, "-p", r.dir, "-e", "stderr"); err != nil {
			return err
		}
	}
	return nil
}

// compare adds the rows for one file.
func (b *bench) compare(ctx context.Context, r *rig, file, what string) error {
	rates := map[string][]float64{}
	costs := map[string][]float64{}
	sizes := map[string]float64{}
	for range b.Rounds {
		for _, who := range []string{"nginx gzip", "orch gzip", "orch zstd"} {
			proxy, encoding, _ := strings.Cut(who, " ")
			url := "http://" + r.at[proxy] + "/" + file
			size, err := encodedSize(ctx, url, encoding)
			if err != nil {
				return fmt.Errorf("%s: %w", who, err)
			}
			rate, cost, err := r.measure(ctx, proxy, url, "-H", "Accept-Encoding: "+encoding)
			if err != nil {
				return fmt.Errorf("%s: %w", who, err)
			}
			rates[who] = append(rates[who], rate)
			costs[who] = append(costs[who], cost)
			sizes[who] = float64(size)
		}
	}
	for _, encoding := range []string{"gzip", "zstd"} {
		const peer = "nginx gzip"
		who := "orch " + encoding
		b.addRatio(fmt.Sprintf("%s, %s: requests/s, compared with nginx's gzip", encoding, what), "%.0f",
			median(rates[who]), median(rates[peer]), "1.0")
		b.addRatio("  size of the body", "%.0f B", sizes[who], sizes[peer], "at most 1.0")
		b.addRatio("  CPU time per request", "%.0f µs", median(costs[who]), median(costs[peer]), "")
	}
	return nil
}

// encodedSize returns the size of a response's body, which must have this encoding.
func encodedSize(ctx context.Context, url, encoding string) (int64, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	q.Header.Set("Accept-Encoding", encoding)
	a, err := http.DefaultClient.Do(q)
	if err != nil {
		return 0, err
	}
	defer a.Body.Close()
	if got := a.Header.Get("Content-Encoding"); a.StatusCode != http.StatusOK || got != encoding {
		return 0, fmt.Errorf("the response has status %d and encoding %q", a.StatusCode, got)
	}
	return io.Copy(io.Discard, a.Body)
}
