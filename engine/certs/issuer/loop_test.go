package issuer

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/control/loop/looptest"
	"orch/engine/security/ca"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// memory is a replicated state with a single engine.
type memory struct{ *looptest.Store }

func newMemory() *memory { return &memory{looptest.New(state.New())} }

// declare deploys a stack with these routes.
func (m *memory) declare(t *testing.T, routes ...*api.RouteSpec) {
	t.Helper()
	svc := &api.ServiceSpec{
		Name: "web", Mode: api.ModeReplicated, Task: &api.TaskSpec{Image: "v1"}, Routes: routes,
		Ports: []*api.PortSpec{{Target: 80}},
	}
	_, err := m.Propose(t.Context(), &api.Command{Time: timestamppb.Now(), Kind: &api.Command_PutRelease{
		PutRelease: &api.PutRelease{
			Release: &api.Release{
				Stack: "shop", Spec: &api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{svc}},
			},
			Versions:    map[string]string{"web": "v1"},
			BaseRelease: m.View().Stack("shop").GetRelease(),
		},
	}})
	if err != nil {
		t.Fatal(err)
	}
}

// authority is a CA that behaves like Let's Encrypt: it knows accounts by their keys, returns the same order for a name
// until that has ended, and issues at most one certificate for an order.
type authority struct {
	mu          sync.Mutex
	own         *ecdsa.PrivateKey
	root        []byte
	accounts    []string
	orders      map[string]*ordered // by name
	issued      int
	refuses     error  // of Order
	validates   int    // number of calls of Complete that only validate
	unreachable string // the type of challenge that it keeps trying to validate

	suggests func(issued time.Time) (*certs.Window, time.Duration, error) // nil: nothing
	asked    []time.Time                                                  // for a suggestion
}

type ordered struct {
	accepted bool
	calls    int
	chain    [][]byte
}

// seen returns the accounts, the number of orders and the number of certificates.
func (a *authority) seen() (accounts []string, orders, issued int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.accounts, len(a.orders), a.issued
}

func (a *authority) refuse(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refuses = err
}

func newAuthority(t *testing.T) *authority {
	key, err := ca.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	root, err := newRoot(key, "test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return &authority{own: key, root: root, orders: map[string]*ordered{}, validates: 2}
}

func (a *authority) Register(_ context.Context, who Account, _ string) (string, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	id, err := ca.KeyDigest(who.Key.Public())
	if !slices.Contains(a.accounts, id) {
		a.accounts = append(a.accounts, id)
	}
	return id, err
}

func (a *authority) Order(
	_ context.Context, who Account, name string, challenges []string,
) (*api.CertificateOrder, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.refuses != nil {
		return nil, a.refuses
	}
	if !slices.Contains(a.accounts, who.URL) {
		return nil, &certs.Problem{Reason: "unknown account", NoAccount: true}
	}
	if o := a.orders[name]; o == nil || o.chain != nil {
		a.orders[name] = &ordered{}
	}
	return &api.CertificateOrder{
		Url: name, Token: "token", Authorization: "token." + who.URL, Challenge: challenges[0],
	}, nil
}

func (a *authority) Accept(_ context.Context, _ Account, o *api.CertificateOrder) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.orders[o.Url].accepted = true
	return nil
}

func (a *authority) Complete(
	_ context.Context, _ Account, o *api.CertificateOrder, request []byte,
) (certs.Progress, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	known := a.orders[o.Url]
	if known.calls++; !known.accepted || known.calls <= a.validates {
		return certs.Progress{Validating: true}, nil
	}
	if o.Challenge == a.unreachable {
		return certs.Progress{Validating: true, Reason: "connection refused"}, nil
	}
	if known.chain == nil {
		r, err := x509.ParseCertificateRequest(request)
		if err != nil {
			return certs.Progress{}, err
		}
		leaf, err := signLeaf(a.root, a.own, r.DNSNames[0], r.PublicKey.(*ecdsa.PublicKey), time.Now())
		if err != nil {
			return certs.Progress{}, err
		}
		known.chain = [][]byte{leaf, a.root}
		a.issued++
	}
	return certs.Progress{Chain: known.chain}, nil
}

func (a *authority) Renewal(_ context.Context, _ *api.AcmeDirectory, certificate []byte) (
	*certs.Window, time.Duration, error,
) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.asked = append(a.asked, time.Now())
	c, err := x509.ParseCertificate(certificate)
	if err != nil || a.suggests == nil {
		return nil, 0, err
	}
	return a.suggests(c.NotBefore.Add(ca.Backdated))
}

// records is a zone whose records are visible some seconds after their creation.
type records struct {
	mu      sync.Mutex
	created map[string]time.Time
}

func (r *records) Create(_ context.Context, _ *api.DnsSettings, record *api.DnsRecord) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.created[record.Name+record.Value] = time.Now()
	return nil
}

func (r *records) Remove(_ context.Context, _ *api.DnsSettings, record *api.DnsRecord) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.created, record.Name+record.Value)
	return nil
}

func (r *records) Visible(_ context.Context, record *api.DnsRecord) (bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, is := r.created[record.Name+record.Value]
	return is && time.Since(at) > 5*time.Second, nil
}

// leader is a loop with the parts that it talks to.
func leader(m *memory, cas CAs, key seal.Key) *Loop {
	return &Loop{
		Store: m, CAs: cas, Key: key, Logger: slog.New(slog.DiscardHandler),
		Followed: func() state.NodeProgress { return state.Everywhere },
	}
}

// lost makes a leader stop at one of its interactions with the state and the CA: before it takes effect, or after it
// without getting to know the result.
type lost struct {
	*memory
	*authority
	zone  *records
	mu    sync.Mutex
	left  int // interactions until then
	after bool
	stop  context.CancelFunc
}

var errLost = errors.New("the leader is lost")

func (l *lost) interact(do func()) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.left--
	if l.left == 0 && l.after {
		do()
	}
	if l.left <= 0 {
		l.stop()
		return errLost
	}
	do()
	return nil
}

func (l *lost) Propose(ctx context.Context, c *api.Command) (r state.Result, err error) {
	if gone := l.interact(func() { r, err = l.memory.Propose(ctx, c) }); gone != nil {
		return state.Result{}, gone
	}
	return r, err
}

func (l *lost) Register(ctx context.Context, a Account, email string) (url string, err error) {
	if gone := l.interact(func() { url, err = l.authority.Register(ctx, a, email) }); gone != nil {
		return "", gone
	}
	return url, err
}

func (l *lost) Order(ctx context.Context, a Account, name string, all []string) (o *api.CertificateOrder, err error) {
	if gone := l.interact(func() { o, err = l.authority.Order(ctx, a, name, all) }); gone != nil {
		return nil, gone
	}
	return o, err
}

func (l *lost) Accept(ctx context.Context, a Account, o *api.CertificateOrder) (err error) {
	if gone := l.interact(func() { err = l.authority.Accept(ctx, a, o) }); gone != nil {
		return gone
	}
	return err
}

func (l *lost) Complete(ctx context.Context, a Account, o *api.CertificateOrder, request []byte) (
	p certs.Progress, err error,
) {
	if gone := l.interact(func() { p, err = l.authority.Complete(ctx, a, o, request) }); gone != nil {
		return certs.Progress{}, gone
	}
	return p, err
}

func (l *lost) Create(ctx context.Context, s *api.DnsSettings, r *api.DnsRecord) (err error) {
	if gone := l.interact(func() { err = l.zone.Create(ctx, s, r) }); gone != nil {
		return gone
	}
	return err
}

func (l *lost) Remove(ctx context.Context, s *api.DnsSettings, r *api.DnsRecord) (err error) {
	if gone := l.interact(func() { err = l.zone.Remove(ctx, s, r) }); gone != nil {
		return gone
	}
	return err
}

func (l *lost) Visible(ctx context.Context, r *api.DnsRecord) (visible bool, err error) {
	if gone := l.interact(func() { visible, err = l.zone.Visible(ctx, r) }); gone != nil {
		return false, gone
	}
	return visible, err
}

// serves checks that a name has a valid certificate with the right key, and returns its row.
func serves(t *testing.T, m *memory, key seal.Key, name string, root []byte) *api.Certificate {
	t.Helper()
	c := m.View().Certificate(name)
	if len(c.GetChain()) == 0 {
		t.Fatalf("%s has no certificate: %v", name, c)
	}
	leaf, err := x509.ParseCertificate(c.Chain[0])
	if err != nil {
		t.Fatal(err)
	}
	pool := func(all ...[]byte) *x509.CertPool {
		p := x509.NewCertPool()
		for _, der := range all {
			if c, err := x509.ParseCertificate(der); err == nil {
				p.AddCert(c)
			}
		}
		return p
	}
	if _, err := leaf.Verify(x509.VerifyOptions{
		DNSName: name, Roots: pool(root), Intermediates: pool(c.Chain[1:]...), CurrentTime: time.Now(),
	}); err != nil {
		t.Errorf("%s: %v", name, err)
	}
	der, err := key.Open(state.CertificateKey(name), c.Key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := ca.ParseKey(der)
	if err != nil || !private.PublicKey.Equal(leaf.PublicKey) {
		t.Errorf("%s has another key than its certificate (%v)", name, err)
	}
	return c
}

// Wherever a leader is lost, the next one continues: the CA sees one account and issues one certificate, no TXT record
// is left, and there is one set of keys of session tickets.
func TestLeaderLostAtEachStep(t *testing.T) {
	// Create, register, order, accept, issue and rotate commit, and the CA is called 6 times. With DNS, publish, await
	// and withdraw commit, and DNS is called 3 times or more.
	for name, least := range map[string]int{"a.test": 12, "*.a.test": 18} {
		for _, after := range []bool{false, true} {
			at := 1
			for lostAt(t, name, at, after) {
				at++
			}
			if at <= least {
				t.Errorf("%s: only %d interactions", name, at-1)
			}
		}
	}
}

// lostAt gets a certificate with a leader that is lost at an interaction, and another one after it. It reports whether
// there was such an interaction.
func lostAt(t *testing.T, name string, at int, after bool) (was bool) {
	synctest.Test(t, func(t *testing.T) {
		m, a, key := newMemory(), newAuthority(t), seal.NewKey()
		zone := &records{created: map[string]time.Time{}}
		m.declare(t, &api.RouteSpec{Host: name, Path: "/", Port: 80, Tls: api.TLSAcme})
		if certs.IsWildcard(name) {
			_, err := m.Propose(t.Context(), &api.Command{Kind: &api.Command_PutRouteSettings{
				PutRouteSettings: &api.RouteSettings{Dns: &api.DnsSettings{Exec: "/bin/hook"}},
			}})
			if err != nil {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		first := &lost{memory: m, authority: a, zone: zone, left: at, after: after, stop: cancel}
		l := leader(m, first, key)
		l.Store, l.DNS = first, first
		go m.Lead(ctx, l.Run)
		time.Sleep(time.Minute)
		cancel()
		synctest.Wait()
		was = first.left <= 0
		keys := tickets(t, m, key)
		ctx, cancel = context.WithCancel(t.Context())
		l = leader(m, a, key)
		l.DNS = zone
		go m.Lead(ctx, l.Run)
		time.Sleep(time.Minute)
		cancel()
		synctest.Wait()
		serves(t, m, key, name, a.root)
		if now := tickets(t, m, key); len(now) != 2 || len(keys) > 0 && !slices.Equal(now, keys) {
			t.Errorf("lost at %d (after: %t): keys of session tickets %x, then %x", at, after, keys, now)
		}
		if accounts, _, issued := a.seen(); len(accounts) != 1 || issued != 1 || len(zone.created) > 0 {
			t.Errorf("%s, lost at %d (after: %t): %d accounts, %d certificates, records: %v", name, at, after,
				len(accounts), issued, zone.created)
		}
	})
	return was
}

func acmeRoutes(names ...string) (all []*api.RouteSpec) {
	for _, name := range names {
		all = append(all, &api.RouteSpec{Host: name, Path: "/", Port: 80, Tls: api.TLSAcme})
	}
	return all
}

// Certificates are renewed in time for years, by public CAs and by the cluster's own.
func TestRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, a, key := newMemory(), newAuthority(t), seal.NewKey()
		m.declare(t, append(acmeRoutes("a.test", "b.test"),
			&api.RouteSpec{Host: "c.test", Path: "/", Port: 80, Tls: api.TLSInternal})...)
		go m.Lead(t.Context(), leader(m, a, key).Run)
		for day := range 2 * 365 {
			time.Sleep(24 * time.Hour)
			for _, name := range []string{"a.test", "b.test", "c.test"} {
				root := a.root
				if name == "c.test" {
					root = m.View().Issuer(api.TLSInternal).GetCertificate()
				}
				if c := serves(t, m, key, name, root); time.Until(c.ExpiresAt.AsTime()) < 28*24*time.Hour {
					t.Fatalf("day %d: %s expires at %s", day, name, c.ExpiresAt.AsTime())
				}
			}
		}
		if _, _, issued := a.seen(); issued < 2*12 || issued > 2*14 {
			t.Errorf("%d certificates in two years, want one each 55 to 60 days per name", issued)
		}
	})
}

// A CA that limits requests is asked again when it says so.
func TestRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, a, key := newMemory(), newAuthority(t), seal.NewKey()
		m.declare(t, acmeRoutes("a.test")...)
		a.refuse(&certs.Problem{Reason: "too many certificates", RetryAfter: 3 * time.Hour})
		go m.Lead(t.Context(), leader(m, a, key).Run)
		time.Sleep(time.Second)
		f := m.View().Certificate("a.test").GetFailures()
		if len(f) != 1 || time.Until(f[0].RetryAt.AsTime()).Round(time.Hour) != 3*time.Hour {
			t.Fatalf("failures: %v", f)
		}
		a.refuse(nil)
		time.Sleep(2 * time.Hour)
		if c := m.View().Certificate("a.test"); len(c.Chain) > 0 {
			t.Error("the CA was asked before the time that it had named")
		}
		time.Sleep(time.Hour + time.Minute)
		serves(t, m, key, "a.test", a.root)
	})
}

// While a CA keeps trying to validate a name, the order stays and operators see the CA's reason. If the CA never gives
// up, the cluster does and uses another challenge.
func TestCAKeepsTrying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, a, key := newMemory(), newAuthority(t), seal.NewKey()
		m.declare(t, acmeRoutes("a.test")...)
		a.unreachable = api.ChallengeHTTP
		go m.Lead(t.Context(), leader(m, a, key).Run)
		time.Sleep(9 * time.Minute)
		if s := certs.Statuses(m.View(), time.Now())["a.test"]; s.State != api.CertificatePending ||
			!strings.HasSuffix(s.Reason, "keeps trying to validate the name: connection refused") {
			t.Errorf("after 9 minutes: %v", s)
		}
		time.Sleep(2 * time.Minute)
		if s := certs.Statuses(m.View(), time.Now())["a.test"]; s.State != api.CertificateFailing ||
			!strings.HasSuffix(s.Reason, "within 10 minutes: connection refused") {
			t.Errorf("after 11 minutes: %v", s)
		}
		time.Sleep(2 * time.Minute)
		if c := serves(t, m, key, "a.test", a.root); c.Challenge != api.ChallengeALPN {
			t.Errorf("validated by %s", c.Challenge)
		}
	})
}

// hanging is a CA that never answers an order.
type hanging struct{ CAs }

func (hanging) Order(ctx context.Context, _ Account, _ string, _ []string) (*api.CertificateOrder, error) {
	<-ctx.Done()
	return nil, &certs.Problem{Reason: "no answer"}
}

// The failure is committed, so that operators see it and the next CA is asked.
func TestCAHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		m.declare(t, acmeRoutes("a.test")...)
		go m.Lead(t.Context(), leader(m, hanging{newAuthority(t)}, seal.NewKey()).Run)
		<-time.After(stepTimeout + time.Second)
		if f := m.View().Certificate("a.test").GetFailures(); len(f) != 1 {
			t.Fatalf("failures: %v", f)
		}
	})
}

// The CA is asked to validate once all nodes answer its challenge.
func TestWaitsForNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, a, key := newMemory(), newAuthority(t), seal.NewKey()
		m.declare(t, acmeRoutes("a.test")...)
		var mu sync.Mutex
		applied := uint64(0)
		l := leader(m, a, key)
		l.Followed = func() state.NodeProgress {
			mu.Lock()
			defer mu.Unlock()
			return state.NodeProgress{Applied: applied}
		}
		go m.Lead(t.Context(), l.Run)
		time.Sleep(10 * time.Second)
		a.mu.Lock()
		accepted := a.orders["a.test"].accepted
		a.mu.Unlock()
		if c := m.View().Certificate("a.test"); c.GetOrder() == nil || accepted {
			t.Fatalf("after 10 s: %v, accepted: %t", c, accepted)
		}
		mu.Lock()
		applied = math.MaxUint64
		mu.Unlock()
		time.Sleep(5 * time.Second)
		serves(t, m, key, "a.test", a.root)
	})
}

// Many names get their certificates a few at a time.
func TestManyNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, a, key := newMemory(), newAuthority(t), seal.NewKey()
		var names []string
		for i := range 100 {
			names = append(names, fmt.Sprintf("n%d.test", i))
		}
		m.declare(t, acmeRoutes(names...)...)
		go m.Lead(t.Context(), leader(m, a, key).Run)
		time.Sleep(time.Second)
		if _, orders, _ := a.seen(); orders == 0 || orders > 8 {
			t.Errorf("%d orders at once", orders)
		}
		time.Sleep(time.Minute)
		for _, name := range names {
			serves(t, m, key, name, a.root)
		}
	})
}
