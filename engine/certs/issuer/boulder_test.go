package issuer_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/certs/acme"
	"orch/engine/certs/acme/testca"
	"orch/engine/certs/dns01"
	"orch/engine/certs/issuer"
	"orch/engine/security/seal"
)

const shop = "shop.example.com"

// cluster has one route and one CA, which behaves like Boulder.
type cluster struct {
	*issuer.Memory
	t     *testing.T
	ca    *testca.CA
	node  *node
	key   seal.Key
	until func(string, func(*api.Certificate) bool) *api.Certificate
}

func newCluster(t *testing.T, mode testca.Mode) *cluster {
	c := &cluster{t: t, node: startNode(t), key: seal.NewKey()}
	var err error
	if c.ca, err = mode.Start(c.node.httpPort, c.node.httpsPort); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.ca.Close)
	c.Memory = issuer.NewMemory(t, &api.RouteSpec{Host: shop, Path: "/", Port: 80, Tls: api.TLSAcme})
	c.node.state.Store(c.Memory)
	c.commit(&api.Command{Kind: &api.Command_PutRouteSettings{PutRouteSettings: &api.RouteSettings{
		Directories: []*api.AcmeDirectory{{Url: c.ca.Directory, Roots: c.ca.Roots}},
	}}})
	c.until = waiter(t, c.Memory, shop)
	return c
}

func (c *cluster) commit(command *api.Command) {
	command.Time = timestamppb.Now()
	if _, err := c.Propose(c.t.Context(), command); err != nil {
		c.t.Fatal(err)
	}
}

// lead runs a leader until stop is called or the test ends.
func (c *cluster) lead(cas issuer.CAs) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var work sync.WaitGroup
	log := slog.New(slog.NewTextHandler(c.t.Output(), nil))
	work.Go(func() { c.Lead(ctx, issuer.Leader(c.Memory, cas, dns01.Client{}, c.key, log).Run) })
	stop = func() { cancel(); work.Wait() }
	c.t.Cleanup(stop)
	return stop
}

// polled is a client that calls a function each time it has requested the status of an order.
type polled struct {
	acme.Client
	after func()
}

func (p polled) Complete(
	ctx context.Context, a issuer.Account, o *api.CertificateOrder, request []byte,
) (certs.Progress, error) {
	defer p.after()
	return p.Client.Complete(ctx, a, o, request)
}

func hasEnded(c *api.Certificate) bool { return len(c.GetChain())+len(c.GetFailures()) > 0 }

// All of Boulder's challenges have the same token, and none shows that it is being validated. The cluster responds to
// one of them, once, however long the validation takes and although the leader changes meanwhile.
func TestOneResponseToOneChallenge(t *testing.T) {
	for _, mode := range []testca.Mode{testca.Boulder, testca.BoulderExclusive} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			c, gate := newCluster(t, mode), make(chan struct{})
			c.node.gate.Store(&gate)
			for range 3 {
				polls := make(chan struct{})
				stop := c.lead(polled{after: sync.OnceFunc(func() { close(polls) })})
				select {
				case <-polls:
				case <-time.After(time.Minute):
					t.Errorf("the order isn't polled: %v", c.View().Certificate(shop))
				}
				stop()
			}
			close(gate)
			c.lead(acme.Client{})
			c.until("no certificate", hasEnded)
			if all := c.ca.Responses(); !slices.Equal(all, []string{api.ChallengeHTTP}) {
				t.Errorf("responded to %v", all)
			}
			issuer.Serves(t, c.Memory, c.key, shop, c.ca.Root)
		})
	}
}

// If Boulder can't validate a name on port 80, the cluster shows why and uses port 443. A renewal needs no further
// validation, as Boulder reuses the authorization.
func TestBoulderByALPN(t *testing.T) {
	t.Parallel()
	c := newCluster(t, testca.BoulderExclusive)
	c.node.closed.Store(true)
	c.lead(acme.Client{})
	failed := c.until("no failure", hasEnded)
	if len(failed.Failures) != 1 || !strings.Contains(failed.Failures[0].Reason, "404") {
		t.Fatalf("after a failed validation: %v", failed)
	}
	for _, change := range certs.Retry(c.View(), shop) {
		c.commit(&api.Command{Kind: &api.Command_Certify{Certify: change}})
	}
	first := c.until("no certificate", func(c *api.Certificate) bool { return len(c.Chain) > 0 })
	due := proto.CloneOf(first)
	due.RenewsAt = timestamppb.Now()
	c.commit(&api.Command{Kind: &api.Command_Certify{Certify: &api.Certify{Certificate: due}}})
	c.until("not renewed", func(c *api.Certificate) bool { return !slices.Equal(c.Chain[0], first.Chain[0]) })
	issuer.Serves(t, c.Memory, c.key, shop, c.ca.Root)
	if all := c.ca.Responses(); !slices.Equal(all, []string{api.ChallengeHTTP, api.ChallengeALPN}) {
		t.Errorf("responded to %v", all)
	}
}
