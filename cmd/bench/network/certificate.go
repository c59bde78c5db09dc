package network

import (
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"slices"
	"time"

	"orch/cmd/bench/cluster"
	"orch/engine/api"
)

// writeCertificate writes a self-signed certificate for localhost, with its key (ECDSA P-256), to a PEM file.
func writeCertificate(file string) error {
	chain, key, err := cluster.SelfSigned(&x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{"localhost"}, NotAfter: time.Now().Add(24 * time.Hour),
	})
	if err != nil {
		return err
	}
	return os.WriteFile(file, slices.Concat(chain, key), 0o600)
}

// readCertificate reads what writeCertificate has written.
func readCertificate(file string) (*api.NameCertificate, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	chain, rest := pem.Decode(text)
	key, _ := pem.Decode(rest)
	return &api.NameCertificate{Name: "localhost", Chain: [][]byte{chain.Bytes}, Key: key.Bytes}, nil
}
