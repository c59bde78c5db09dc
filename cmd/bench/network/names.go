package network

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/agent/dataplane/proxy"
	"orch/engine/api"
)

// manyNames is how many host names a node serves that has many.
const manyNames = 1000

// start measures how soon a new proxy process answers by HTTPS for one of many host names, and how long the change of
// one takes there.
func (b *bench) start(ctx context.Context) error {
	var all, changes []float64
	for range b.Rounds {
		took, changed, err := firstAnswer(ctx)
		if err != nil {
			return err
		}
		all, changes = append(all, float64(took)), append(changes, float64(changed))
	}
	b.rows = append(b.rows, row{
		fmt.Sprintf("start of a proxy process until its first HTTPS answer, %d host names", manyNames),
		time.Duration(median(all)).Round(time.Millisecond).String(), "", "", "300ms",
	}, row{
		"  one of these routes is changed there",
		time.Duration(median(changes)).Round(100 * time.Microsecond).String(), "", "", "",
	})
	return nil
}

func firstAnswer(ctx context.Context) (took, changed time.Duration, err error) {
	r, err := newRig(ctx) // for its backends
	if err != nil {
		return 0, 0, err
	}
	defer r.close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, 0, err
	}
	port := l.Addr().(*net.TCPAddr).Port
	l.Close()
	published := &api.Published{}
	for i := range manyNames {
		name := fmt.Sprintf("s%d.test", i)
		file := filepath.Join(r.dir, "name.pem")
		if err := writeCertificate(file); err != nil {
			return 0, 0, err
		}
		c, err := readCertificate(file)
		if err != nil {
			return 0, 0, err
		}
		c.Name = name
		published.Certificates = append(published.Certificates, c)
		published.Routes = append(published.Routes, &api.Route{
			HostIp: "127.0.0.1", Port: uint32(port), Protocol: api.ProtocolHTTPS, Service: "s/" + name,
			Rule:    &api.Rule{Host: name, Path: "/"},
			Targets: []*api.Target{{TaskId: name, Address: r.at["backend 1"], Version: "v"}},
		})
	}
	p := &proxy.Proxy{
		Dir: filepath.Join(r.dir, "proxy"), Changed: func() {}, Ended: func() {}, Logger: slog.New(slog.DiscardHandler),
	}
	running, stop := context.WithCancel(ctx)
	up, ended := make(chan struct{}), make(chan struct{})
	go func() { _ = p.Run(running, up); close(ended) }()
	defer func() {
		stop()
		<-ended
		err = errors.Join(err, p.End(context.WithoutCancel(ctx)))
	}()
	<-up
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{ServerName: "s7.test", InsecureSkipVerify: true}, DisableKeepAlives: true,
	}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("https://127.0.0.1:%d/", port), nil)
	if err != nil {
		return 0, 0, err
	}
	request.Host = "s7.test"
	began := time.Now()
	if err := p.Publish(published); err != nil { // starts the process
		return 0, 0, err
	}
	answer, err := client.Do(request)
	if err != nil {
		return 0, 0, err
	}
	took = time.Since(began)
	answer.Body.Close()
	routes := slices.Clone(published.Routes)
	routes[7] = proto.CloneOf(routes[7])
	routes[7].Rule.Headers = map[string]string{"X-Frame-Options": "DENY"}
	began = time.Now()
	err = p.Publish(&api.Published{Certificates: published.Certificates, Routes: routes})
	if changed = time.Since(began); err != nil {
		return 0, 0, err
	}
	if answer.StatusCode != http.StatusOK {
		return 0, 0, fmt.Errorf("the proxy process answers with status %d", answer.StatusCode)
	}
	return took, changed, nil
}
