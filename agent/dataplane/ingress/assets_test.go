package ingress

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/agent/dataplane/accesslog"
	"orch/engine/api"
)

// updatedSite is a route with assets below /shop, whose versions "old" and "new" each have their own script.
type updatedSite struct {
	*visitor
	publisher   *Publisher
	old, new    *api.Target
	newRequests atomic.Int64
	logged      chan accesslog.Entry
}

// newUpdatedSite returns a site whose new version has no share of the traffic, unless change alters that.
func newUpdatedSite(t *testing.T, client2, task2 bool, change func(*updatedSite, *api.Route)) *updatedSite {
	s := &updatedSite{publisher: start(t), logged: make(chan accesslog.Entry, 1000)}
	s.publisher.LogAccess = func(e *accesslog.Entry) { s.logged <- *e }
	version := func(name string) *api.Target {
		target := stickyTask(t, name, task2, func(w http.ResponseWriter, r *http.Request) {
			if name == "new" && r.Method != http.MethodOptions {
				s.newRequests.Add(1)
			}
			switch {
			case r.Header.Get(assetField) != "":
				http.Error(w, "the task got the internal field", http.StatusBadRequest)
			case strings.HasSuffix(r.URL.Path, "/"+name+".js"):
				fmt.Fprint(w, "script of ", name)
			case name == "new" && strings.HasSuffix(r.URL.Path, "/crash.js"):
				http.Error(w, "crashed", http.StatusInternalServerError)
			case strings.HasPrefix(r.URL.Path, "/assets/long/"):
				http.Error(w, strings.Repeat(name, 100_000), http.StatusNotFound)
			default:
				http.Error(w, "not in "+name, http.StatusNotFound)
			}
		})
		target.Version = name
		return target
	}
	s.old, s.new = version("old"), version("new")
	s.new.Fresh = true
	at := free(t)
	route := ruled(at, api.ProtocolHTTPS, &api.Rule{
		Host: "shop.test", Path: "/shop", StripPath: true, Assets: "/shop/assets", AccessLog: 100,
	}, s.old, s.new)
	route.Service, route.Steered = "s/web", true
	if change != nil {
		change(s, route)
	}
	roots := certify(t, s.publisher, "shop.test")
	dialable(t, s.publisher, route)
	s.publisher.Publish([]*api.Route{route})
	s.visitor = &visitor{Client: browser(t, at, roots, client2), t: t, http2: client2}
	return s
}

func (s *updatedSite) counted(version string) uint64 {
	return s.publisher.counters.sum(countKey{service: "s/web", version: version}, time.Now(), time.Minute).Requests
}

func TestAnAssetIsAskedOfTheOtherVersion(t *testing.T) {
	eachProtocol(t, func(t *testing.T, client2, task2 bool) {
		s := newUpdatedSite(t, client2, task2, nil)
		s.get("/shop/assets/new.js?v=1", "200 script of new")
		entry := <-s.logged
		require.Equal(t, "200 "+s.new.TaskId, fmt.Sprint(entry.Status, " ", entry.Task))
		s.expect(s.request(http.MethodHead, "/shop/assets/new.js", nil), "200 ")
		s.get("/shop/assets/long/new.js", "200 script of new")
		s.get("/shop/assets/none.js", "404 not in old")
		require.Len(t, s.get("/shop/assets/long/none.js", "404 oldold").text, 300_001)
		s.get("/shop/assets/crash.js", "404 not in old")
		require.EqualValues(t, 6, s.counted("old"), "each request counts once, for the version whose turn it was")
		require.Zero(t, s.counted("new"))

		asked := s.newRequests.Load()
		s.get("/shop/assets/old.js", "200 script of old")
		s.get("/shop/new.js", "404 not in old")
		s.get("/shop/assets-2/new.js", "404 not in old")
		s.expect(s.request(http.MethodPost, "/shop/assets/new.js", nil), "404 not in old")
		s.expect(s.request(http.MethodGet, "/shop/assets/new.js", strings.NewReader("body")), "404 not in old")
		require.Equal(t, asked, s.newRequests.Load())
		require.Eventually(t, func() bool { return s.publisher.TotalInFlight() == 0 }, time.Minute, time.Millisecond)
	})
}

func TestAnyPathIsAskedOfAVersionThatHasClients(t *testing.T) {
	eachProtocol(t, func(t *testing.T, client2, task2 bool) {
		s := newUpdatedSite(t, client2, task2, func(_ *updatedSite, r *api.Route) {
			r.Rule.Assets, r.NewPercent = "", 50
		})
		for range 4 {
			s.get("/shop/new.js", "200 script of new")
			s.get("/shop/old.js", "200 script of old")
		}
		s = newUpdatedSite(t, client2, task2, func(_ *updatedSite, r *api.Route) { r.Rule.Assets = "" })
		s.get("/shop/new.js", "404 not in old")
		require.Zero(t, s.newRequests.Load())
	})
}

func TestAnAssetIsAskedOfADrainingTask(t *testing.T) {
	eachProtocol(t, func(t *testing.T, client2, task2 bool) {
		s := newUpdatedSite(t, client2, task2, func(s *updatedSite, r *api.Route) {
			stopped := &api.Target{TaskId: "s/stopped#1", Version: "old", Address: free(t)}
			r.Targets, r.DrainingTargets, r.Steered = []*api.Target{s.new}, []*api.Target{stopped, s.old}, false
		})
		for range 10 {
			s.get("/shop/assets/old.js", "200 script of old")
			s.get("/shop/old.js", "404 not in new")
		}
	})
}

func TestAnAssetLeavesAStickyClientOnItsTask(t *testing.T) {
	eachProtocol(t, func(t *testing.T, client2, task2 bool) {
		s := newUpdatedSite(t, client2, task2, func(_ *updatedSite, r *api.Route) { r.Rule.Sticky = &api.Sticky{} })
		cookie, _, _ := strings.Cut(s.get("/shop/old.js", "200").Header.Get("Set-Cookie"), ";")
		require.NotEmpty(t, cookie)
		s.get("/shop/assets/new.js", "200 script of new", "Cookie: "+cookie).hasHeader(t, "Set-Cookie", "")
	})
}

func TestAScannerStopsCausingSearches(t *testing.T) {
	eachProtocol(t, func(t *testing.T, client2, task2 bool) {
		s := newUpdatedSite(t, client2, task2, nil)
		s.get("/shop/assets/none.js", "404 not in old")
		s.publisher.eachBackend(func(b *backend) { // so that the window can't end during the test
			b.vainSearches.mu.Lock()
			defer b.vainSearches.mu.Unlock()
			b.vainSearches.windowEnd = b.vainSearches.windowEnd.Add(time.Hour)
		})
		asked := s.newRequests.Load()
		for range 2 * maxVainSearchesPerClient {
			s.get("/shop/assets/none.js", "404 not in old")
		}
		require.EqualValues(t, maxVainSearchesPerClient-1, s.newRequests.Load()-asked)
	})
}

func TestVainSearchesAreLimitedPerClientAndInTotal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var v vainSearches
		for range maxVainSearchesPerClient {
			v.add("scanner")
		}
		require.False(t, v.allows("scanner"))
		require.True(t, v.allows("visitor"))
		for i := range maxVainSearches {
			v.add(fmt.Sprint(i))
		}
		require.False(t, v.allows("visitor"))
		<-time.After(vainSearchWindow)
		require.True(t, v.allows("scanner"))
	})
}

func TestAWithdrawnVersionIsOnlyAskedIfItHasHadClients(t *testing.T) {
	for percent, want := range map[uint32]string{0: "404 not in old", 50: "200 script of new"} {
		var route *api.Route
		s := newUpdatedSite(t, false, false, func(_ *updatedSite, r *api.Route) {
			r.Rule.Assets, r.NewPercent, route = "", percent, r
		})
		rolledBack := proto.CloneOf(route)
		rolledBack.Targets, rolledBack.DrainingTargets = []*api.Target{s.old}, []*api.Target{s.new}
		rolledBack.Steered = false
		s.publisher.Publish([]*api.Route{rolledBack})
		s.get("/shop/new.js", want)
	}
}
