package restic

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"errors"
	"strings"
	"unicode"
)

// Password derives the password of a repository from its target's recovery key and its path below the target. It is
// what `printf %s PATH | openssl dgst -sha256 -hmac KEY` prints.
func Password(recoveryKey, repositoryPath string) string {
	mac := hmac.New(sha256.New, []byte(recoveryKey))
	mac.Write([]byte(repositoryPath))
	return hex.EncodeToString(mac.Sum(nil))
}

const (
	keyPrefix     = "ORCH"
	keyBytes      = 20 // random ones; a checksum follows them
	checksumBytes = 5
	groupLength   = 5 // characters between two hyphens
)

// NewKey returns a random recovery key.
func NewKey() string {
	random := make([]byte, keyBytes)
	rand.Read(random)
	return formatKey(random)
}

func formatKey(random []byte) string {
	sum := sha256.Sum256(random)
	text := base32.StdEncoding.EncodeToString(append(random[:keyBytes:keyBytes], sum[:checksumBytes]...))
	groups := []string{keyPrefix}
	for ; text != ""; text = text[groupLength:] {
		groups = append(groups, text[:groupLength])
	}
	return strings.Join(groups, "-")
}

// normalizeKey undoes what typing, word processors and web pages do to a key. Its checksum catches a wrong guess.
func normalizeKey(key string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Cf, r): // invisible
			return -1
		case unicode.Is(unicode.Pd, r): // any dash
			return '-'
		}
		return unicode.ToUpper(r)
	}, key)
}

// CheckKey returns an error unless key is exactly as NewKey has returned it.
func CheckKey(key string) error {
	b, err := base32.StdEncoding.DecodeString(strings.ReplaceAll(strings.TrimPrefix(key, keyPrefix), "-", ""))
	if err != nil || len(b) < keyBytes || formatKey(b[:keyBytes]) != key {
		return errors.New("the recovery key has a typo: it is ORCH and 8 groups of 5 characters (A to Z, 2 to 7), " +
			"joined by hyphens, and the last group is a checksum")
	}
	return nil
}

// KeyDigest identifies a recovery key without revealing it.
func KeyDigest(key string) string { return Password(key, "digest")[:16] }
