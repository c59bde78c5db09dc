package datadir

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"encoding/base32"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/crypto/chacha20poly1305"

	"orch/engine/security/ca"
	"orch/engine/state"
)

// Keys are a host's private keys.
type Keys struct {
	Node *ecdsa.PrivateKey // of its certificates; permanent, as the node renews expired ones with it
	Disk []byte            // 32 bytes: encrypts an engine's log and snapshots
	Data []byte            // engines: the cluster's data key, 32 bytes; nil: not received yet
	// Log means that this host's engine has created a log. If the log is missing then, it was lost.
	Log bool
	// Format is the cluster's format, which is stored as the format of keys.json; 0 stands for state.FormatOriginal. It
	// is here to keep an older orch from starting: releases up to command set 10 would silently skip a log's newer
	// entries, but they do check this number.
	Format state.Format
	// Authority and Certificate are the key and certificate of a new cluster's CA, DER. The first engine
	// has them until they are in the log.
	Authority, Certificate []byte
}

// keysJSON is the form of Keys in the file.
type keysJSON struct {
	Node        []byte // PKCS #8
	Disk        []byte
	Data        []byte `json:",omitempty"`
	Log         bool   `json:",omitempty"`
	Authority   []byte `json:",omitempty"`
	Certificate []byte `json:",omitempty"`
}

// keyFile is the content of keys.json: the keys in plain text, or sealed with the cluster's unlock key by
// XChaCha20-Poly1305, the nonce before the ciphertext.
type keyFile struct {
	Format state.Format
	Keys   *keysJSON `json:",omitempty"`
	Sealed []byte    `json:",omitempty"`
}

// UnlockKey unlocks locked keys. It is nil if autolock is off.
type UnlockKey []byte

// unlockPrefix is the start of an unlock key's text.
const unlockPrefix = "ORCHKEY-1-"

// NewUnlockKey returns a key of 256 random bits.
func NewUnlockKey() UnlockKey {
	k := make(UnlockKey, chacha20poly1305.KeySize)
	if _, err := rand.Read(k); err != nil {
		panic(err)
	}
	return k
}

// String returns the text of the key for operators, or "" for nil.
func (k UnlockKey) String() string {
	if k == nil {
		return ""
	}
	return unlockPrefix + strings.ToLower(base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(k))
}

// ParseUnlockKey parses the text of an unlock key.
func ParseUnlockKey(text string) (UnlockKey, error) {
	rest, ok := strings.CutPrefix(strings.TrimSpace(text), unlockPrefix)
	if !ok {
		return nil, fmt.Errorf("this is not an unlock key: it should look like %s…, "+
			"as `orch cluster autolock` prints it", unlockPrefix)
	}
	k, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(strings.ToUpper(rest))
	if err != nil || len(k) != chacha20poly1305.KeySize {
		return nil, errors.New("the unlock key is damaged: copy all of what `orch cluster unlock-key` printed")
	}
	return k, nil
}

// ErrLocked means that the keys are locked: call Unlock first.
var ErrLocked = errors.New("this engine is locked: `orch cluster unlock` opens it with the cluster's unlock key")

// Keys returns the host's keys, or ErrLocked if they are locked.
func (f *Folder) Keys() (Keys, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.unlockedKeys == nil {
		return Keys{}, ErrLocked
	}
	return *f.unlockedKeys, nil
}

// Unlock unlocks the keys. It does nothing if they aren't locked.
func (f *Folder) Unlock(key UnlockKey) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.unlockedKeys != nil {
		return nil
	}
	aead, err := chacha20poly1305.NewX(key)
	if err != nil {
		return err
	}
	s := f.keysOnDisk.Sealed
	if len(s) < aead.NonceSize() {
		return f.damaged(errors.New("it is truncated"))
	}
	plain, err := aead.Open(nil, s[:aead.NonceSize()], s[aead.NonceSize():], []byte(f.ID))
	if err != nil {
		return errors.New("this is not the unlock key of this engine; " +
			"one that was down while the key changed still has the one before")
	}
	var k keysJSON
	if err := json.Unmarshal(plain, &k); err != nil {
		return f.damaged(err)
	}
	f.unlockKey = key
	return f.loadKeys(&k)
}

// SetUnlockKey locks the keys with key in the file, or stores them in plain text if key is nil.
// They stay usable in this process.
func (f *Folder) SetUnlockKey(key UnlockKey) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.unlockedKeys == nil {
		return ErrLocked
	}
	if string(key) == string(f.unlockKey) {
		return nil
	}
	old := f.unlockKey
	f.unlockKey = key
	if err := f.writeKeys(*f.unlockedKeys); err != nil {
		f.unlockKey = old
		return err
	}
	return nil
}

// UpdateKeys changes the keys and returns once they are on the disk.
func (f *Folder) UpdateKeys(change func(*Keys)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.unlockedKeys == nil {
		return ErrLocked
	}
	k := *f.unlockedKeys
	change(&k)
	return f.writeKeys(k)
}

func (f *Folder) damaged(err error) error {
	return fmt.Errorf("%s is corrupt (%w): restore it from a backup, or leave the cluster and join again",
		f.path("keys.json"), err)
}

func (f *Folder) readKeys() error {
	b, err := os.ReadFile(f.path("keys.json"))
	if errors.Is(err, os.ErrNotExist) {
		return f.makeKeys()
	}
	if err != nil {
		return fmt.Errorf("cannot read the host's keys: %w", err)
	}
	f.keysOnDisk = keyFile{}
	if err := json.Unmarshal(b, &f.keysOnDisk); err != nil {
		return f.damaged(err)
	}
	if err := f.keysOnDisk.Format.Check(); err != nil {
		return fmt.Errorf("%s has format %d: %w", f.path("keys.json"), f.keysOnDisk.Format, err)
	}
	switch {
	case f.keysOnDisk.Keys != nil:
		return f.loadKeys(f.keysOnDisk.Keys)
	case f.keysOnDisk.Sealed == nil:
		return f.damaged(errors.New("it has no keys"))
	}
	return nil // locked
}

func (f *Folder) makeKeys() error {
	node, err := ca.NewKey()
	if err != nil {
		return err
	}
	disk := make([]byte, 32)
	if _, err := rand.Read(disk); err != nil {
		return err
	}
	f.unlockKey = nil // after Leave, the former cluster's key must not lock the new ones
	return f.writeKeys(Keys{Node: node, Disk: disk})
}

// loadKeys checks the keys from the file, and makes them available.
func (f *Folder) loadKeys(k *keysJSON) error {
	node, err := ca.ParseKey(k.Node)
	if err != nil {
		return f.damaged(err)
	}
	isDataKeyValid := len(k.Data) == 0 || len(k.Data) == 32 // only engines have one
	if len(k.Disk) != 32 || !isDataKeyValid {
		return f.damaged(errors.New("a key has the wrong length"))
	}
	f.unlockedKeys = &Keys{
		Node: node, Disk: k.Disk, Data: k.Data, Log: k.Log, Authority: k.Authority, Certificate: k.Certificate,
		Format: f.keysOnDisk.Format,
	}
	return nil
}

func (f *Folder) writeKeys(k Keys) error {
	node, err := x509.MarshalPKCS8PrivateKey(k.Node)
	if err != nil {
		return err
	}
	plain := &keysJSON{
		Node: node, Disk: k.Disk, Data: k.Data, Log: k.Log, Authority: k.Authority, Certificate: k.Certificate,
	}
	file := keyFile{Format: max(k.Format, state.FormatOriginal), Keys: plain}
	if f.unlockKey != nil {
		if file.Sealed, err = f.seal(plain); err != nil {
			return err
		}
		file.Keys = nil
	}
	if err := f.writeJSON("keys.json", file, "write the host's keys"); err != nil {
		return err
	}
	f.keysOnDisk, f.unlockedKeys = file, &k
	return nil
}

// seal encrypts the keys with the unlock key. The node's id is authenticated with them, so they only open on this node.
func (f *Folder) seal(k *keysJSON) ([]byte, error) {
	plain, err := json.Marshal(k)
	if err != nil {
		return nil, err
	}
	aead, err := chacha20poly1305.NewX(f.unlockKey)
	if err != nil {
		return nil, err
	}
	nonce := make([]byte, aead.NonceSize())
	if _, err := rand.Read(nonce); err != nil {
		return nil, err
	}
	return aead.Seal(nonce, nonce, plain, []byte(f.ID)), nil
}
