package htpasswd

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"crypto/sha512"
	"hash"
	"strconv"
	"strings"
)

// crypt returns the last part of a supported hash whose other parts are settings, such as "$5$rounds=1000$salt".
func crypt(settings string, password []byte) string {
	parts := strings.Split(settings, "$")
	scheme := parts[1]
	salt := []byte(parts[len(parts)-1])
	rounds := 5000 // the default of SHA-crypt
	if len(parts) == 4 {
		rounds, _ = strconv.Atoi(strings.TrimPrefix(parts[2], "rounds="))
	}
	// The numbers are the order in which each algorithm's definition encodes the bytes of its digest.
	switch scheme {
	case "5":
		return encode(shaCrypt(sha256.New(), password, salt, rounds), 0, 10, 20, 21, 1, 11, 12, 22, 2, 3, 13, 23, 24, 4,
			14, 15, 25, 5, 6, 16, 26, 27, 7, 17, 18, 28, 8, 9, 19, 29, 31, 30)
	case "6":
		var order []int
		for i := range 21 {
			order = append(order, i+21*(i%3), i+21*((i+1)%3), i+21*((i+2)%3))
		}
		return encode(shaCrypt(sha512.New(), password, salt, rounds), append(order, 63)...)
	}
	return encode(md5Crypt("$"+scheme+"$", password, salt), 0, 6, 12, 1, 7, 13, 2, 8, 14, 3, 9, 15, 4, 10, 5, 11)
}

// md5Crypt is Poul-Henning Kamp's algorithm, which Apache uses with its own magic (apr_md5_encode in apr-util).
func md5Crypt(magic string, password, salt []byte) []byte {
	h := md5.New()
	parts := [][]byte{password, []byte(magic), salt, repeat(sum(h, password, salt, password), len(password))}
	for n := len(password); n > 0; n >>= 1 {
		if n&1 == 1 {
			parts = append(parts, []byte{0})
		} else {
			parts = append(parts, password[:1])
		}
	}
	return stretch(h, sum(h, parts...), password, salt, 1000)
}

// shaCrypt is Ulrich Drepper's "Unix crypt using SHA-256 and SHA-512".
func shaCrypt(h hash.Hash, password, salt []byte, rounds int) []byte {
	alternate := sum(h, password, salt, password)
	parts := [][]byte{password, salt, repeat(alternate, len(password))}
	for n := len(password); n > 0; n >>= 1 {
		if n&1 == 1 {
			parts = append(parts, alternate)
		} else {
			parts = append(parts, password)
		}
	}
	digest := sum(h, parts...)
	password = repeat(sum(h, bytes.Repeat(password, len(password))), len(password))
	salt = repeat(sum(h, bytes.Repeat(salt, 16+int(digest[0]))), len(salt))
	return stretch(h, digest, password, salt, rounds)
}

// stretch runs the rounds that both algorithms have in common.
func stretch(h hash.Hash, digest, password, salt []byte, rounds int) []byte {
	for i := range rounds {
		first, last := digest, password
		if i%2 == 1 {
			first, last = password, digest
		}
		h.Reset()
		h.Write(first)
		if i%3 != 0 {
			h.Write(salt)
		}
		if i%7 != 0 {
			h.Write(password)
		}
		h.Write(last)
		digest = h.Sum(digest[:0])
	}
	return digest
}

func sum(h hash.Hash, parts ...[]byte) []byte {
	h.Reset()
	for _, p := range parts {
		h.Write(p)
	}
	return h.Sum(nil)
}

// repeat returns n bytes of b, repeated as needed.
func repeat(b []byte, n int) []byte { return bytes.Repeat(b, n/len(b)+1)[:n] }

// encode writes the bytes of a digest in this order, three at a time, with the lowest six bits first.
func encode(digest []byte, order ...int) string {
	const alphabet = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	var text []byte
	for len(order) > 0 {
		n, bits := min(3, len(order)), 0
		for _, i := range order[:n] {
			bits = bits<<8 | int(digest[i])
		}
		for range n + 1 {
			text, bits = append(text, alphabet[bits&63]), bits>>6
		}
		order = order[n:]
	}
	return string(text)
}
