package sshexec

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"orch/internal/shellwords"
)

// credentials authenticate the user: ssh-agent's keys, key files, and typed
// answers. A passphrase is asked for once.
type credentials struct {
	ask           func(prompt string) (string, error) // nil: there is no terminal
	asksPasswords bool                                // otherwise, it only asks for passphrases

	mu      sync.Mutex // guards the maps, and allows one question at a time
	opened  map[string]ssh.Signer
	refused map[string]error
}

// attempt is one try to authenticate.
type attempt struct {
	methods []ssh.AuthMethod

	mu    sync.Mutex
	notes []error // why keys could not be used
}

func (a *attempt) note(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.notes = append(a.notes, err)
}

// attempt collects the methods to authenticate at a target. They stop waiting for the ssh-agent when ctx ends.
func (c *credentials) attempt(ctx context.Context, t *target) *attempt {
	a := &attempt{}
	var agentKeys []ssh.Signer
	if t.agent != "" {
		conn, err := net.Dial("unix", t.agent)
		if err != nil {
			a.note(fmt.Errorf("ssh-agent: %w", err))
		} else {
			context.AfterFunc(ctx, func() { conn.Close() })
			if agentKeys, err = agent.NewClient(conn).Signers(); err != nil {
				a.note(fmt.Errorf("ssh-agent: %w", err))
			}
		}
	}
	keys := func() ([]ssh.Signer, error) { return c.signers(t, agentKeys, a), nil }
	a.methods = append(a.methods, ssh.PublicKeysCallback(keys))
	if c.asksPasswords {
		a.methods = append(a.methods, c.typed(t)...)
	}
	return a
}

// signers returns the agent's keys, starting with those that the configuration
// names, and then the keys in files that the agent doesn't hold.
func (c *credentials) signers(t *target, agentKeys []ssh.Signer, a *attempt) []ssh.Signer {
	var first, others, files []ssh.Signer
	var wanted []ssh.PublicKey
	for _, path := range t.identities {
		public, err := publicKey(path)
		switch {
		case errors.Is(err, os.ErrNotExist):
			continue
		case err != nil: // not even its public half can be read without a passphrase
			s, err := c.open(path)
			if err != nil {
				a.note(err)
				continue
			}
			public = s.PublicKey()
		}
		wanted = append(wanted, public)
		if holds(agentKeys, public) {
			continue
		}
		key := &keyFile{c, a, path, public}
		if certified := key.withCertificate(); certified != nil {
			files = append(files, certified)
		}
		files = append(files, key)
	}
	for _, s := range agentKeys {
		switch {
		case contains(wanted, s.PublicKey()):
			first = append(first, s)
		case !t.identitiesOnly:
			others = append(others, s)
		}
	}
	return slices.Concat(first, others, files)
}

// keyFile is a private key in a file. It is opened only when the server accepts
// the public half, so that no passphrase is asked for in vain.
type keyFile struct {
	c      *credentials
	a      *attempt
	path   string
	public ssh.PublicKey
}

func (k *keyFile) PublicKey() ssh.PublicKey { return k.public }

// withCertificate returns a signer that presents the certificate beside the key, or nil if there is no usable one.
func (k *keyFile) withCertificate() ssh.Signer {
	text, err := os.ReadFile(k.path + "-cert.pub")
	if err != nil {
		return nil
	}
	public, _, _, _, err := ssh.ParseAuthorizedKey(text)
	cert, isCertificate := public.(*ssh.Certificate)
	if err != nil || !isCertificate {
		return nil
	}
	signer, err := ssh.NewCertSigner(cert, k)
	if err != nil {
		return nil
	}
	return signer
}

func (k *keyFile) Sign(rand io.Reader, data []byte) (*ssh.Signature, error) {
	return k.SignWithAlgorithm(rand, data, "")
}

func (k *keyFile) SignWithAlgorithm(rand io.Reader, data []byte, algorithm string) (*ssh.Signature, error) {
	s, err := k.c.open(k.path)
	if err != nil {
		k.a.note(err)
		return nil, err
	}
	if with, ok := s.(ssh.AlgorithmSigner); ok && algorithm != "" {
		return with.SignWithAlgorithm(rand, data, algorithm)
	}
	return s.Sign(rand, data)
}

// typed returns the methods that ask the user: keyboard-interactive and password.
func (c *credentials) typed(t *target) []ssh.AuthMethod {
	ask := func(prompt string) (string, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.ask(prompt)
	}
	who := t.user + "@" + t.host
	password := func() (string, error) { return ask(who + "'s password: ") }
	return []ssh.AuthMethod{
		ssh.KeyboardInteractive(func(_, _ string, questions []string, _ []bool) ([]string, error) {
			var answers []string
			for _, q := range questions {
				a, err := ask("(" + who + ") " + q)
				if err != nil {
					return nil, err
				}
				answers = append(answers, a)
			}
			return answers, nil
		}),
		ssh.RetryableAuthMethod(ssh.PasswordCallback(password), tries),
	}
}

// open returns the private key in a file, which it reads once.
func (c *credentials) open(path string) (ssh.Signer, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.opened[path]; s != nil {
		return s, nil
	}
	if err := c.refused[path]; err != nil {
		return nil, err
	}
	s, err := c.read(path)
	if err != nil {
		if c.refused == nil {
			c.refused = map[string]error{}
		}
		c.refused[path] = err
		return nil, err
	}
	if c.opened == nil {
		c.opened = map[string]ssh.Signer{}
	}
	c.opened[path] = s
	return s, nil
}

// tries is how often the user may mistype a password or a passphrase.
const tries = 3

// read parses a private key, and asks for its passphrase if it has one. c.mu is held.
func (c *credentials) read(path string) (ssh.Signer, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("key %s: %w", path, err)
	}
	signer, err := ssh.ParsePrivateKey(text)
	if _, isEncrypted := errors.AsType[*ssh.PassphraseMissingError](err); isEncrypted {
		return c.decrypt(path, text)
	}
	if err != nil {
		return nil, fmt.Errorf("key %s: %w", path, err)
	}
	return signer, nil
}

// decrypt asks for the passphrase of a key until it is right, or the tries are used up.
func (c *credentials) decrypt(path string, text []byte) (ssh.Signer, error) {
	if c.ask == nil {
		return nil, fmt.Errorf("key %s has a passphrase, and there is no terminal to ask for it: "+
			"`ssh-add %s` first", path, shellwords.Quote(path))
	}
	var lastErr error
	for range tries {
		phrase, err := c.ask(fmt.Sprintf("Passphrase of %s: ", path))
		if err != nil {
			return nil, fmt.Errorf("key %s has a passphrase: %w", path, err)
		}
		signer, err := ssh.ParsePrivateKeyWithPassphrase(text, []byte(phrase))
		if err == nil {
			return signer, nil
		}
		lastErr = err
	}
	return nil, fmt.Errorf("key %s: %w", path, lastErr)
}

// publicKey returns the public half of a key file: from the .pub file beside it
// or, if that is missing, from the key itself. The file may also be just the public half of a key in an agent.
func publicKey(path string) (ssh.PublicKey, error) {
	if text, err := os.ReadFile(path + ".pub"); err == nil {
		public, _, _, _, err := ssh.ParseAuthorizedKey(text)
		return public, err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if public, _, _, _, err := ssh.ParseAuthorizedKey(text); err == nil {
		return public, nil
	}
	signer, err := ssh.ParsePrivateKey(text)
	var missing *ssh.PassphraseMissingError
	switch {
	case errors.As(err, &missing) && missing.PublicKey != nil:
		return missing.PublicKey, nil
	case err != nil:
		return nil, err
	}
	return signer.PublicKey(), nil
}

func contains(keys []ssh.PublicKey, key ssh.PublicKey) bool {
	return slices.ContainsFunc(keys, func(k ssh.PublicKey) bool { return isSameKey(k, key) })
}

func holds(signers []ssh.Signer, key ssh.PublicKey) bool {
	return slices.ContainsFunc(signers, func(s ssh.Signer) bool { return isSameKey(s.PublicKey(), key) })
}

func isSameKey(a, b ssh.PublicKey) bool { return bytes.Equal(a.Marshal(), b.Marshal()) }

// CheckUnattendedKey returns an error unless text is a private key that works without a person.
func CheckUnattendedKey(text []byte) error {
	_, err := ssh.ParseRawPrivateKey(text)
	if _, isLocked := errors.AsType[*ssh.PassphraseMissingError](err); isLocked {
		return errors.New("the key has a passphrase, which nodes can't enter")
	}
	if err != nil {
		return errors.New("it is not a private SSH key")
	}
	return nil
}
