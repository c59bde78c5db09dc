package registryhttp

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHostsBesideTheRegistry(t *testing.T) {
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	selfSigned := httptest.NewUnstartedServer(http.NotFoundHandler())
	selfSigned.Config.ErrorLog = log.New(io.Discard, "", 0)
	selfSigned.StartTLS()
	defer selfSigned.Close()
	send := func(ranges InsecureRanges, method, url, authorization string) error {
		request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
		require.NoError(t, err)
		request.Header.Set("Authorization", authorization)
		response, err := ranges.Transport("registry.test", &http.Transport{}).RoundTrip(request)
		if err != nil {
			return err
		}
		return response.Body.Close()
	}

	require.NoError(t, send(Loopback, http.MethodGet, plain.URL, "Basic x"))
	require.NoError(t, send(Loopback, http.MethodGet, selfSigned.URL, "Basic x"))

	elsewhere := InsecureRanges{netip.MustParsePrefix("127.0.0.2/32")}
	require.ErrorContains(t, send(elsewhere, http.MethodGet, plain.URL, "Basic x"), "over plain HTTP")
	require.ErrorContains(t, send(elsewhere, http.MethodPost, plain.URL, ""), "over plain HTTP")
	require.ErrorContains(t, send(elsewhere, http.MethodGet, selfSigned.URL, "Basic x"), "certificate")
	require.NoError(t, send(elsewhere, http.MethodGet, plain.URL, ""), "registries redirect to their storage")
}

func TestAProxyResolvesNoInsecureName(t *testing.T) {
	remote := httptest.NewServer(http.NotFoundHandler())
	defer remote.Close()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer proxy.Close()
	verified := &http.Transport{Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: proxy.Listener.Addr().String()})}
	for host, want := range map[string]int{"127.0.0.1": http.StatusBadGateway, "localhost": http.StatusNotFound} {
		client := http.Client{Transport: Loopback.Transport(host, verified)}
		response, err := client.Get(strings.Replace(remote.URL, "127.0.0.1", host, 1))
		require.NoError(t, err)
		response.Body.Close()
		require.Equal(t, want, response.StatusCode, host)
	}
}
