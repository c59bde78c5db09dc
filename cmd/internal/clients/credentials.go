package clients

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/pem"
	"errors"

	"google.golang.org/protobuf/encoding/protojson"

	"orch/engine/api"
	"orch/engine/security/ca"
)

// SaveCredentials saves credentials as a context.
func SaveCredentials(name string, creds *api.OperatorCredentials, keyPEM []byte) error {
	c, err := NewContext(creds, keyPEM)
	if err != nil {
		return err
	}
	return WriteContext(name, c)
}

// NewContext returns a context with an operator's credentials and private key.
func NewContext(creds *api.OperatorCredentials, keyPEM []byte) (*Context, error) {
	b, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(creds)
	return &Context{Credentials: b, Key: string(keyPEM)}, err
}

// ParseCredentials returns the operator's credentials; they are empty in a context that uses ssh.
func (c *Context) ParseCredentials() (*api.OperatorCredentials, error) {
	creds := &api.OperatorCredentials{}
	err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(c.Credentials, creds)
	return creds, err
}

// ParseLogin returns what `orch login` needs.
func (c *Context) ParseLogin() (*api.LoginInfo, error) {
	if c.Login == nil {
		return nil, errors.New("this context isn't one to log in with: `orch cluster login file` writes such a file")
	}
	info := &api.LoginInfo{}
	err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(c.Login, info)
	return info, err
}

func parseKeyPEM(text string) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil, errors.New("its key can't be read")
	}
	return ca.ParseKey(block.Bytes)
}

// NewKey returns a new private key for an operator, in PEM, as contexts hold it, and the request for its certificate.
func NewKey() (keyPEM, csr []byte, err error) {
	key, err := ca.NewKey()
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, err
	}
	csr, err = ca.Request(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), csr, err
}
