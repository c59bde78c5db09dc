package event_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/monitor/event"
	"orch/engine/simulate"
)

func TestWarnings(t *testing.T) {
	const day = 24 * time.Hour
	w := simulate.New()
	warnings := event.Warnings{Open: func(_ string, sealed []byte) ([]byte, error) { return sealed, nil }}
	after := func(d time.Duration, want string) {
		t.Helper()
		var got []string
		for _, e := range warnings.Next(w.State.View(), w.Now.Add(d)) {
			got = append(got, e.Type+" "+strings.Fields(e.Message)[0])
		}
		require.Equal(t, want, strings.Join(got, ", "))
	}
	for _, name := range strings.Fields("a b c d e") {
		require.NoError(t, w.NodeUp(&api.Node{Id: name, Role: api.RoleEngine}))
	}
	require.NoError(t, w.NodeDown("a"))
	after(0, "")
	require.NoError(t, w.NodeDown("b"))
	after(0, "quorum.at_risk 3")
	after(time.Hour, "")
	after(day, "quorum.at_risk 3")
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))

	_, err := w.Propose(&api.Command{Kind: &api.Command_Certify{Certify: &api.Certify{Certificate: &api.Certificate{
		Name: "acme.test", RenewsAt: timestamppb.New(w.Now.Add(60 * day)),
		ExpiresAt: timestamppb.New(w.Now.Add(90 * day)),
	}}}})
	require.NoError(t, err)
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	own := &x509.Certificate{NotBefore: w.Now.Add(80 * day), NotAfter: w.Now.Add(100 * day)}
	der, err := x509.CreateCertificate(rand.Reader, own, own, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	chainFile, keyFile := (&certs.Pair{Chain: [][]byte{der}, Key: key}).Files()
	web := &api.ServiceSpec{Name: "web", Task: &api.TaskSpec{}, Routes: []*api.RouteSpec{{
		Host: "own.test", Tls: api.TLSSecret, Certificate: "cert", Key: "cert", Digests: map[string]string{"cert": "1"},
	}}}
	_, err = w.Propose(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release:  &api.Release{Stack: "s", Spec: &api.StackSpec{Name: "s", Services: []*api.ServiceSpec{web}}},
		Versions: map[string]string{"web": "v"},
		Secrets: []*api.SecretValue{
			{Name: "cert", Digest: "1", Sealed: append(keyFile, chainFile...)},
		},
	}}})
	require.NoError(t, err)
	after(74*day, "")
	after(76*day, "certificate.expiring acme.test")
	after(87*day, "certificate.expiring acme.test") // doctor also waits for the last quarter of a short lifetime
	after(96*day, "certificate.expiring acme.test, certificate.expiring own.test")
}

func TestTheRiskOnlyFollowsTheAlarmThatCarriedIt(t *testing.T) {
	for order, follows := range map[string]bool{"flapping b": true, "b flapping": false} {
		w := simulate.New()
		for name := range strings.FieldsSeq("flapping b c d e") {
			require.NoError(t, w.NodeUp(&api.Node{Id: name, Role: api.RoleEngine}))
		}
		require.NoError(t, w.NodeDown("flapping"))
		require.NoError(t, w.NodeUp(&api.Node{Id: "flapping", Role: api.RoleEngine}))
		for name := range strings.FieldsSeq(order) {
			require.NoError(t, w.Advance(20*time.Second))
			require.NoError(t, w.NodeDown(name))
		}
		require.Equal(t, follows, event.QuorumAtRisk(w.State.View(), w.Now)[0].Follows != nil, order)
	}
}

func TestAnEngineThatIsJoiningIsNotDown(t *testing.T) {
	w := simulate.New()
	for _, name := range strings.Fields("a b") {
		require.NoError(t, w.NodeUp(&api.Node{Id: name, Role: api.RoleEngine}))
	}
	joining := &api.Node{Id: "c", Name: "c", Role: api.RoleEngine, Availability: api.NodeActive, Status: api.NodeDown}
	_, err := w.Propose(&api.Command{Kind: &api.Command_PutNode{PutNode: joining}})
	require.NoError(t, err)
	require.Empty(t, event.QuorumAtRisk(w.State.View(), w.Now))
}
