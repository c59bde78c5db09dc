package ca

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base32"
	"encoding/hex"
	"fmt"
	"strings"
)

// Token lets a host into a cluster:
//
//	ORCH-1-<role>-<digest of the CA's key>-<id>-<secret>
//
// in lower-case base32 except for the first two parts. The digest lets the host verify the cluster, and the
// secret proves to the cluster that the host may join. The cluster only stores the secret's hash.
type Token struct {
	Role   Role   // Engine or Agent
	CA     string // see Digest
	ID     string
	Secret string
}

var base = base32.StdEncoding.WithPadding(base32.NoPadding)

// NewToken returns a token with a secret of 130 random bits.
func NewToken(role Role, ca string) Token {
	return Token{Role: role, CA: ca, ID: strings.ToLower(rand.Text()[:6]), Secret: strings.ToLower(rand.Text())}
}

// String returns the text of the token for operators, see ParseToken.
func (t Token) String() string {
	digest, _ := hex.DecodeString(t.CA) // a result of Digest
	role := string(t.Role)
	if t.Role == Agent {
		role = "worker" // as operators call it
	}
	return strings.Join([]string{
		"ORCH", "1", role, strings.ToLower(base.EncodeToString(digest)), t.ID, t.Secret,
	}, "-")
}

// Hash returns the hash of the secret, which the cluster stores.
func (t Token) Hash() []byte {
	sum := sha256.Sum256([]byte(t.Secret))
	return sum[:]
}

// Matches reports whether hash belongs to the token's secret.
func (t Token) Matches(hash []byte) bool { return subtle.ConstantTimeCompare(t.Hash(), hash) == 1 }

// ParseToken parses the text of a token.
func ParseToken(text string) (Token, error) {
	parts := strings.Split(strings.TrimSpace(text), "-")
	if len(parts) != 6 || parts[0] != "ORCH" {
		return Token{}, fmt.Errorf("this is no join token: it starts with ORCH-1-, as `orch cluster token` prints it")
	}
	if parts[1] != "1" {
		return Token{}, fmt.Errorf("the join token has format %s; this orch supports format 1: "+
			"use one of the cluster's version", parts[1])
	}
	digest, err := base.DecodeString(strings.ToUpper(parts[3]))
	role := Role(parts[2])
	if role == "worker" {
		role = Agent
	}
	hasDigest := err == nil && len(digest) == sha256.Size
	token := Token{Role: role, CA: hex.EncodeToString(digest), ID: parts[4], Secret: parts[5]}
	if !hasDigest || !token.isComplete() {
		return Token{}, fmt.Errorf("the join token is incomplete: copy all of what `orch cluster token` printed")
	}
	return token, nil
}

// minSecretLength is the length of 130 bits in base32.
const minSecretLength = 26

func (t Token) isComplete() bool {
	isForNode := t.Role == Engine || t.Role == Agent
	return isForNode && t.ID != "" && len(t.Secret) >= minSecretLength
}
