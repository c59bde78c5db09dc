package cluster

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// registryProgram is Debian's name for the registry of the distribution project.
const registryProgram = "docker-registry"

const registryConfig = `version: 0.1
log: {level: error, accesslog: {disabled: true}}
storage: {cache: {blobdescriptor: inmemory}, filesystem: {rootdirectory: /var/lib/bench-registry}}
http: {addr: %q, tls: {certificate: %[2]q, key: %[2]q}}
`

// startRegistry runs a registry on the first server, with a certificate that all Dockers trust.
func startRegistry(ctx context.Context, l *laptop) (address string, stop func(), err error) {
	server := l.cluster.Hosts[0]
	address = net.JoinHostPort(server.Addr, "5000")
	certificate, key, err := SelfSigned(&x509.Certificate{
		Subject: pkix.Name{CommonName: "registry"}, IPAddresses: []net.IP{net.ParseIP(server.Addr)},
		NotBefore: time.Now(), NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true,
	})
	if err != nil {
		return "", nil, err
	}
	keys, config := filepath.Join(l.cluster.Dir, "registry.pem"), filepath.Join(l.cluster.Dir, "registry.yml")
	err = errors.Join(os.WriteFile(keys, slices.Concat(certificate, key), 0o600),
		os.WriteFile(config, fmt.Appendf(nil, registryConfig, address, keys), 0o644))
	for _, h := range append(slices.Clone(l.cluster.Hosts), l.host) {
		dir := h.Path("/etc/docker/certs.d/" + address)
		err = errors.Join(err, os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "ca.crt"), certificate, 0o644))
	}
	if err != nil {
		return "", nil, err
	}
	running, cancel := context.WithCancel(ctx)
	cmd := server.Command(running, registryProgram, "serve", config)
	if err := cmd.Start(); err != nil {
		cancel()
		return "", nil, err
	}
	stop = func() {
		cancel()
		_ = cmd.Wait() // it was killed
	}
	if err := poll(ctx, 30*time.Second, 50*time.Millisecond, func(ctx context.Context) (bool, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		return err == nil && conn.Close() == nil, err
	}); err != nil {
		stop()
		return "", nil, fmt.Errorf("%s does not answer: %w", registryProgram, err)
	}
	return address, stop, nil
}

// SelfSigned returns a certificate and its new key (ECDSA P-256), as PEM.
func SelfSigned(template *x509.Certificate) (certificate, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	certificate, err = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		return nil, nil, err
	}
	key, err = x509.MarshalPKCS8PrivateKey(private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), err
}

// pushAndPull pushes an image from the laptop, and pulls it on all servers at once.
func pushAndPull(ctx context.Context, l *laptop, name string) error {
	if _, err := l.host.RunDocker(ctx, "push", "--quiet", name); err != nil {
		return err
	}
	var all errgroup.Group
	for _, h := range l.cluster.Hosts {
		all.Go(func() error {
			_, err := h.RunDocker(ctx, "pull", "--quiet", name)
			return err
		})
	}
	return all.Wait()
}
