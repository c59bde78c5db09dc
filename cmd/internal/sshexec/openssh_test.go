package sshexec

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
)

func TestPinOfAnyKeyType(t *testing.T) {
	s := startServer(t, "ecdsa", "rsa")
	dir, d := home(t, "")
	key, stranger := s.allow(keygen(t, dir+"/id", "")), keygen(t, dir+"/stranger", "")
	for _, d := range []*Dialer{d, {ConfigFile: d.ConfigFile, System: true}} {
		for _, file := range []string{"/host", "/host-ecdsa", "/host-rsa"} {
			public, err := publicKey(s.dir + file)
			if err != nil {
				t.Fatal(err)
			}
			pin := ssh.FingerprintSHA256(public)
			if got := answers(t, d, s.host(key, pin)).HostKey(); got != pin {
				t.Errorf("%s: fingerprint %s, want %s", file, got, pin)
			}
		}
		refuses(t, d, s.host(key, "SHA256:"+strings.Repeat("a", 43)), s.fingerprint())
	}
	refuses(t, d, s.host(stranger, s.fingerprint()), "unable to authenticate")
}

func TestDamagedKnownHosts(t *testing.T) {
	s := startServer(t)
	dir, d := home(t, "")
	h := s.host(s.allow(keygen(t, dir+"/id", "")), "")
	accept := &Dialer{ConfigFile: d.ConfigFile, AcceptNew: true}
	name := fmt.Sprintf("[127.0.0.1]:%d", s.port)
	good := name + " " + string(ssh.MarshalAuthorizedKey(s.hostKey))
	others := "other.example ssh-ed25519 AAAAC3Nz\n|1|cut\n"
	damaged := name + " ssh-ed25519 AAAAC3Nz\n"

	write(t, 0o600, dir+"/known", others+damaged+good)
	answers(t, d, h)
	write(t, 0o600, dir+"/known", others)
	refuses(t, d, h, "is not known")
	answers(t, accept, h)
	write(t, 0o600, dir+"/known", others+good+"@revoked "+good)
	refuses(t, d, h, "revoked")
	write(t, 0o600, dir+"/known", others+good+"@revoked "+damaged)
	refuses(t, d, h, dir+"/known:4")

	write(t, 0o600, dir+"/known", others+damaged)
	refuses(t, accept, h, dir+"/known:3")
	refuses(t, &Dialer{ConfigFile: d.ConfigFile, AcceptNew: true, System: true}, h, dir+"/known:3")
	if known, _ := os.ReadFile(dir + "/known"); string(known) != others+damaged {
		t.Errorf("known_hosts: %s", known)
	}
	answers(t, d, s.host(h.Key, s.fingerprint()))
	write(t, 0o600, dir+"/known", others+"other.example "+placeholderKey+"\n"+damaged)
	refuses(t, accept, h, dir+"/known:4")
}

// keyOfType returns a key as known_hosts has it. Its type comes first, as in every key (RFC 4253, section 6.6).
func keyOfType(keyType string, size int) string {
	blob := ssh.Marshal(struct {
		Type string
		Key  []byte
	}{keyType, make([]byte, size)})
	return keyType + " " + base64.StdEncoding.EncodeToString(blob) + "\n"
}

// The names and sizes are those of ssh-mldsa-ecdsa.c and ssh-mldsa-eddsa.c in OpenSSH 10.7. Go only knows the second.
var (
	keyUnknownToGo     = keyOfType("ssh-mldsa87-p384", 2592+97)
	keyUnknownToOldSSH = keyOfType("ssh-mldsa44-ed25519", 1312+32)
)

func TestKnownHostsWithNewerKeyTypes(t *testing.T) {
	s := startServer(t)
	dir, d := home(t, "")
	h := s.host(s.allow(keygen(t, dir+"/id", "")), "")
	name := fmt.Sprintf("[127.0.0.1]:%d ", s.port)
	good := name + string(ssh.MarshalAuthorizedKey(s.hostKey))

	write(t, 0o600, dir+"/known", name+keyUnknownToGo+good+"@revoked * "+keyUnknownToGo+"@revoked "+name+keyUnknownToGo)
	answers(t, d, h)
	write(t, 0o600, dir+"/known", name+keyUnknownToGo)
	refuses(t, d, h, "has the type ssh-mldsa87-p384")

	// The host is known, so a key of another type must not be accepted as a new one, by either client.
	for _, known := range []string{
		name + keyUnknownToGo, "@cert-authority " + name + keyUnknownToGo, name + keyUnknownToOldSSH,
	} {
		for _, useSystem := range []bool{false, true} {
			write(t, 0o600, dir+"/known", known)
			refuses(t, &Dialer{ConfigFile: d.ConfigFile, AcceptNew: true, System: useSystem}, h, "verification failed")
			if now, _ := os.ReadFile(dir + "/known"); string(now) != known {
				t.Errorf("known_hosts has changed: %s", now)
			}
		}
	}
}

func TestPinOfAKeyThatOnlySSHKnows(t *testing.T) {
	file := write(t, 0o600, t.TempDir()+"/pinned", "host "+keyUnknownToGo)
	blob, _ := base64.StdEncoding.DecodeString(strings.Fields(keyUnknownToGo)[1])
	sum := sha256.Sum256(blob)
	pin := "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
	if err := new(system).checkPin(file, pin); err != nil {
		t.Error(err)
	}
	err := new(system).checkPin(file, "SHA256:"+strings.Repeat("a", 43))
	if err == nil || !strings.Contains(err.Error(), pin+" (mldsa87_p384)") {
		t.Errorf("another pin: %v", err)
	}
}

func TestHashKnownHosts(t *testing.T) {
	s := startServer(t)
	dir, d := home(t, "HashKnownHosts yes")
	h := s.host(s.allow(keygen(t, dir+"/id", "")), "")
	answers(t, &Dialer{ConfigFile: d.ConfigFile, AcceptNew: true}, h)
	if known, _ := os.ReadFile(dir + "/known"); !strings.HasPrefix(string(known), "|1|") {
		t.Errorf("known_hosts: %s", known)
	}
	answers(t, d, h)
	answers(t, &Dialer{ConfigFile: d.ConfigFile, System: true}, h)
}

func TestRevokedHostKeys(t *testing.T) {
	s := startServer(t)
	dir, d := home(t, "RevokedHostKeys "+s.dir+"/host.pub")
	d.AcceptNew = true
	refuses(t, d, s.host(s.allow(keygen(t, dir+"/id", "")), ""), "Host key verification failed")
}

func TestJumpHostWithItsOwnJump(t *testing.T) {
	s := startServer(t)
	key := s.allow(keygen(t, t.TempDir()+"/id", ""))
	_, d := home(t, fmt.Sprintf(`
Host far
 ProxyJump second
Host second
 ProxyJump first
Host listed
 ProxyJump first,ping
Host ping
 ProxyJump pong
Host pong
 ProxyJump ping
Host gate
 ProxyCommand none
Host gate behind
 ProxyJump gate
Host *
 StrictHostKeyChecking accept-new
 HostName 127.0.0.1
 Port %d
 User root
 IdentityFile %s
`, s.port, key))
	// As in OpenSSH, only the first host of a list uses its own ProxyJump.
	for _, alias := range []string{"far", "listed"} {
		if c, ok := answers(t, d, Destination{Address: alias}).(*client); !ok || len(c.chain) != 3 {
			t.Errorf("%s is not reached through two jump hosts", alias)
		}
	}
	refuses(t, d, Destination{Address: "ping"}, "ProxyJump loop")
	answers(t, d, Destination{Address: "behind"})
}
