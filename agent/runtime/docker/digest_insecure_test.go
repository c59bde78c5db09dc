package docker

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"orch/agent/image/registrytest"
	"orch/engine/api"
)

// resolveWith has a DNS server of the test answer all lookups. addresses gets the number of a lookup, from 1.
func resolveWith(t *testing.T, addresses func(lookup int32) []string) {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	var lookups atomic.Int32
	started := make(chan struct{})
	server := &dns.Server{PacketConn: socket, NotifyStartedFunc: func() { close(started) }}
	server.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		reply.Authoritative = true
		if question := query.Question[0]; question.Qtype == dns.TypeA {
			header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
			for _, address := range addresses(lookups.Add(1)) {
				reply.Answer = append(reply.Answer, &dns.A{Hdr: header, A: net.ParseIP(address)})
			}
		}
		w.WriteMsg(reply)
	})
	go server.ActivateAndServe()
	<-started
	original := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("udp", socket.LocalAddr().String())
	}}
	t.Cleanup(func() {
		net.DefaultResolver = original
		server.Shutdown()
	})
}

// The registry speaks plain HTTP on 127.0.0.1, which is outside the insecure range.
func TestPasswordsStayWithinInsecureRanges(t *testing.T) {
	const inside, outside = "127.0.0.2", "127.0.0.1"
	for name, addresses := range map[string]func(int32) []string{
		"only some addresses are inside": func(int32) []string { return []string{outside, inside} },
		"the address changes after the first lookup": func(lookup int32) []string {
			if lookup == 1 {
				return []string{inside}
			}
			return []string{outside}
		},
	} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int32
			remote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				requests.Add(1)
				w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
				w.WriteHeader(http.StatusUnauthorized)
			}))
			defer remote.Close()
			resolveWith(t, addresses)
			r := runtimeWithRegistries(t, `{"InsecureRegistryCIDRs": ["`+inside+`/32"]}`)
			check := r.CheckLogin(t.Context(), &api.RegistryLoginQuery{
				Host:       strings.Replace(remote.Listener.Addr().String(), outside, "registry.test", 1),
				Credential: &api.RegistryCredential{Username: registrytest.User, Password: registrytest.Password},
			})
			require.Zero(t, requests.Load())
			require.Contains(t, check.Problem, "insecure")
		})
	}
}

func TestANameWithinTheInsecureRangesGetsPlainHTTP(t *testing.T) {
	remote := registrytest.Start(registrytest.Config{Auth: registrytest.Basic})
	defer remote.Close()
	resolveWith(t, func(int32) []string { return []string{"127.0.0.1"} })
	check := runtimeWithRegistries(t, loopbackIsInsecure).CheckLogin(t.Context(), &api.RegistryLoginQuery{
		Host:       strings.Replace(remote.Host, "127.0.0.1", "registry.test", 1),
		Credential: &api.RegistryCredential{Username: registrytest.User, Password: registrytest.Password},
	})
	require.Empty(t, check.Problem)
}
