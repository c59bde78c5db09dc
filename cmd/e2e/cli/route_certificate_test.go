package cli

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/engine/certs"
)

const ownCertificatePlaybook = `
stack("shop", services = [service("web", runtime = "process", command = ["sleep", "987311"], ports = [8000],
    update = rollout(monitor = "0s"),
    routes = [route("shop.test", tls = cert(secret("a.crt", external = True), secret("a.key", external = True)))])])
`

// writePair writes NAME.crt, NAME.key and NAME.pem, which has both, and returns the certificate.
func writePair(c *e2e.Local, name, host string, days int) []byte {
	public, private, err := ed25519.GenerateKey(nil)
	e2e.Must(c.T, err)
	template := &x509.Certificate{
		DNSNames: []string{host}, NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(0, 0, days),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	e2e.Must(c.T, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	e2e.Must(c.T, err)
	chainFile, keyFile := (&certs.Pair{Chain: [][]byte{der}, Key: key}).Files()
	c.Write(name+".crt", string(chainFile))
	c.Write(name+".key", string(keyFile))
	c.Write(name+".pem", string(chainFile)+string(keyFile))
	return der
}

// A certificate and its key are renewed one after the other, in either order, and no handshake fails meanwhile.
func TestRenewalOfAnOwnCertificate(t *testing.T) {
	c, secure := e2e.NewLocal(t), e2e.FreePort(t)
	doctor := e2e.Doctor{T: t, Command: c.Command}
	served := func() ([]*x509.Certificate, error) {
		conn, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", secure),
			&tls.Config{ServerName: "shop.test", InsecureSkipVerify: true})
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates, nil
	}
	awaitServed := func(want []byte) {
		t.Helper()
		c.Eventually("the certificate is served", func() bool {
			chain, err := served()
			return err == nil && len(chain) == 1 && string(chain[0].Raw) == string(want)
		})
	}
	first, second := writePair(c, "1", "shop.test", 90), writePair(c, "2", "shop.test", 90)
	third := writePair(c, "3", "other.test", 3)
	c.Write("shop.star", ownCertificatePlaybook)
	c.Orch("run", "-d", c.Write("empty.star", `stack("empty")`))
	c.Orch("route", "settings", "--http-port", fmt.Sprint(e2e.FreePort(t)), "--https-port", fmt.Sprint(secure))

	c.Orch("secret", "create", "a.crt", "1.crt")
	c.Orch("secret", "create", "a.key", "2.key")
	e2e.Says(t, c.Orch("deploy", "shop.star"), "doesn't match", "so the route has no certificate")
	doctor.Finds("so the route has no certificate", "`orch secret rotate a.key --from FILE`")
	c.Orch("secret", "rotate", "a.key", "--from", "1.key")
	awaitServed(first)
	doctor.Healed()

	const keeps = "so the previous pair is still served"
	e2e.Says(t, c.Orch("secret", "rotate", "a.crt", "--from", "2.crt", "--dry-run"), keeps)
	e2e.Says(t, c.Orch("secret", "rotate", "a.crt", "--from", "2.crt"), keeps, "orch secret rotate a.key --from FILE")
	e2e.Says(t, c.Orch("route", "ls"), keeps)
	e2e.Says(t, c.Orch("deploy", "shop.star"), "is unchanged")
	doctor.Finds(keeps)
	c.Orch("down") // neither the engine nor the proxy remembers anything
	c.Start()
	c.Orch("stack", "start", "shop")
	awaitServed(first)
	require.NotContains(t, c.Orch("secret", "rotate", "a.key", "--from", "2.key"), "warning")
	awaitServed(second)
	doctor.Healed()

	e2e.Says(t, c.Orch("secret", "rotate", "a.key", "--from", "3.pem"), keeps, "orch secret rotate a.crt --from FILE")
	awaitServed(second)
	refusal, err := c.Command("secret", "rotate", "a.crt", "--from", "3.pem").CombinedOutput()
	require.Error(t, err)
	e2e.Says(t, string(refusal), "would stop working", "doesn't cover shop.test", `tls = "internal"`)

	// A certificate that waits for its key is judged at once, and the key is refused.
	c.Orch("secret", "rotate", "a.key", "--from", "2.key")
	const otherName = `the certificate in secret "a.crt" doesn't cover shop.test`
	const replaceIt = "orch secret rotate a.crt --from FILE"
	e2e.Says(t, c.Orch("secret", "rotate", "a.crt", "--from", "3.crt"), keeps, otherName, replaceIt)
	e2e.Says(t, c.Orch("route", "ls"), otherName)
	doctor.Finds(otherName, replaceIt)
	refusal, err = c.Command("secret", "rotate", "a.key", "--from", "3.key").CombinedOutput()
	require.Error(t, err)
	e2e.Says(t, string(refusal), otherName, replaceIt)
	awaitServed(second)

	// The pair stays in use after a change to a CA that is down.
	withTLS := func(source string) string {
		return regexp.MustCompile(`cert\(.*True\)\)`).ReplaceAllString(ownCertificatePlaybook, source)
	}
	c.Orch("route", "settings", "--ca", fmt.Sprintf("https://127.0.0.1:%d/dir", e2e.FreePort(t)))
	require.NotContains(t, c.Orch("deploy", c.Write("shop.star", withTLS(`"acme"`))), "warning")
	doctor.Finds("route shop.test: its certificate expires in", "can't be renewed")
	awaitServed(second)

	// The refusal's way to that pair works.
	c.Orch("deploy", c.Write("shop.star", withTLS(`"internal"`)))
	c.Orch("secret", "rotate", "a.key", "--from", "3.key")
	c.Orch("deploy", c.Write("shop.star", ownCertificatePlaybook))
	awaitServed(third)
	doctor.Finds("doesn't cover shop.test: it is for other.test", "its certificate expires on")
	e2e.Says(t, c.Orch("route", "ls"), "doesn't cover shop.test", "expires on")
}
