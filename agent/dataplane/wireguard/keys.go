package wireguard

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"orch/internal/atomicfile"
)

// keyLifetime is how long a key is used. It identifies the node; WireGuard itself negotiates new
// session keys every two minutes.
const keyLifetime = 30 * 24 * time.Hour

// keyFile is the file of the used key in the data folder. That of an offered key has nextSuffix.
const keyFile, nextSuffix = "mesh.key", ".next"

// KeyFiles returns the names of the files in the data folder that hold keys.
func KeyFiles() []string { return []string{keyFile, keyFile + nextSuffix} }

// keys are a node's private keys, in files. A new key is offered to the peers first, and used
// once they know it. So both sides change within the time that the cluster takes to distribute
// it, and packets lost meanwhile are sent again.
type keys struct {
	file string
	used wgtypes.Key
	next wgtypes.Key // zero: none is offered
}

func (k *keys) nextFile() string { return k.file + nextSuffix }

// readKeys reads the node's keys, and creates the first.
func readKeys(file string) (keys, error) {
	k := keys{file: file}
	var err error
	if k.used, err = readKey(file); errors.Is(err, os.ErrNotExist) {
		k.used, err = makeKey(file)
	}
	if err != nil {
		return k, err
	}
	if k.next, err = readKey(k.nextFile()); errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return k, err
}

func readKey(file string) (wgtypes.Key, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return wgtypes.Key{}, err
	}
	key, err := wgtypes.ParseKey(strings.TrimSpace(string(text)))
	if err != nil {
		return key, fmt.Errorf("the mesh's key in %s is corrupt; remove the file to create a new one: %w", file, err)
	}
	return key, nil
}

func makeKey(file string) (wgtypes.Key, error) {
	key, err := wgtypes.GeneratePrivateKey()
	if err == nil {
		err = atomicfile.WriteFile(file, []byte(key.String()+"\n"), 0o600)
	}
	return key, err
}

// offered returns the key that peers should know.
func (k *keys) offered() wgtypes.Key {
	return cmp.Or(k.next, k.used)
}

// renew offers a new key if the used one is old and none is offered yet. It reports whether it did.
func (k *keys) renew(now time.Time) (changed bool, err error) {
	if k.next != (wgtypes.Key{}) {
		return false, nil
	}
	info, err := os.Stat(k.file)
	if err != nil || now.Sub(info.ModTime()) < keyLifetime {
		return false, err
	}
	next, err := makeKey(k.nextFile())
	if err != nil {
		return false, fmt.Errorf("cannot create the mesh's next key: %w", err)
	}
	k.next = next
	return true, nil
}

// known switches to the offered key if public, the key that the peers know, is its public key.
func (k *keys) known(public string) error {
	if k.next == (wgtypes.Key{}) || k.next.PublicKey().String() != public {
		return nil
	}
	if err := os.Rename(k.nextFile(), k.file); err != nil {
		return fmt.Errorf("cannot replace the mesh's key: %w", err)
	}
	k.used = k.next
	k.next = wgtypes.Key{}
	return nil
}
