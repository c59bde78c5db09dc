package post

import (
	"encoding/base64"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"orch/internal/lazyregexp"
)

const (
	maxExcerpt = 200 // bytes
	mask       = "xxxxx"
	// Any maxPiece bytes of a word are masked, in case an endpoint echoes only a part of a token. Words shorter than
	// minPiece, such as "v1", are masked only where they stand alone.
	minPiece, maxPiece = 4, 8
)

var word = lazyregexp.New(`[\pL\pN]+`)

// secrets are the words of a URL that may belong to a token, in lower case. Services put tokens anywhere, so these are
// all words except those of the host. Comparing words finds a token however its punctuation was escaped.
type secrets []string

func secretsOf(u *url.URL) secrets {
	query, _ := url.QueryUnescape(u.RawQuery) // if it is invalid, the raw form is all there is
	parts := []string{u.Path, u.EscapedPath(), query, u.RawQuery}
	if u.User != nil {
		password, _ := u.User.Password()
		pair := u.User.Username() + ":" + password
		parts = append(parts, pair, u.User.String(), base64.StdEncoding.EncodeToString([]byte(pair)))
	}
	public := word.FindAllString(lower(u.Host), -1)
	return slices.DeleteFunc(word.FindAllString(lower(strings.Join(parts, " ")), -1), func(w string) bool {
		return slices.Contains(public, w)
	})
}

// excerpt returns the start of a text as one printable line, with the secrets masked.
func (s secrets) excerpt(text string) string {
	hidden := s.find(lower(text[:min(len(text), maxExcerpt+maxPiece)]))
	var out strings.Builder
	for i, r := range text {
		if i >= maxExcerpt {
			break
		}
		switch {
		case hidden[i] && i > 0 && hidden[i-1]:
		case hidden[i]:
			out.WriteString(mask)
		case unicode.IsPrint(r) && r != unicode.ReplacementChar:
			out.WriteRune(r)
		default:
			out.WriteByte(' ')
		}
	}
	return strings.Join(strings.Fields(out.String()), " ")
}

// find reports for each byte of a text whether it is part of a secret.
func (s secrets) find(text string) []bool {
	hidden := make([]bool, len(text))
	hide := func(from, to int) { copy(hidden[from:], slices.Repeat([]bool{true}, to-from)) }
	for _, at := range word.Compiled().FindAllStringIndex(text, -1) {
		if slices.Contains(s, text[at[0]:at[1]]) {
			hide(at[0], at[1])
		}
	}
	for _, secret := range s {
		n := min(len(secret), maxPiece)
		for i := 0; n >= minPiece && i+n <= len(text); i++ {
			if strings.Contains(secret, text[i:i+n]) {
				hide(i, i+n)
			}
		}
	}
	return hidden
}

// lower changes only ASCII letters, so that all bytes keep their positions.
func lower(text string) string {
	b := []byte(text)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] += 'a' - 'A'
		}
	}
	return string(b)
}
