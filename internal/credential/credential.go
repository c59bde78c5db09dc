// Package credential recognizes passwords, tokens and keys in configuration files, commands and environment variables.
// It goes by their looks and parses no format, so it also works for templates and broken files. It misses some
// credentials, and mistakes some harmless values for credentials. Its functions only depend on their arguments, and
// take time in proportion to the text's length.
package credential

import (
	"iter"
	"slices"
	"strings"
	"unicode"

	"orch/internal/lazyregexp"
)

// Find returns the credentials in a text, as they are written there and without their escapes. file is the name or
// path of the text's file, or "".
func Find(file, text string) []string {
	text = decode(text)
	isCode := sourceCode.MatchString(file)
	var found []string
	for start, word := range words(text) {
		if isToken(word) {
			found = append(found, word)
		}
		certainty := classify(word)
		if certainty == unrelated {
			continue
		}
		for _, value := range valuesOf(text[:start], text[start+len(word):], isCode) {
			if certainty == likely || looksRandom(value) {
				found = append(found, value)
			}
		}
	}
	found = append(found, findByPatterns(text)...)
	slices.Sort(found)
	return slices.DeleteFunc(slices.Compact(found), isHarmless)
}

// words returns the words of a text with their offsets. A name such as db.admin-password is one word.
func words(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		start := 0
		for end := 0; end <= len(text); end++ {
			if end < len(text) && isInWord(text[end]) {
				continue
			}
			if end > start && !yield(start, text[start:end]) {
				return
			}
			start = end + 1
		}
	}
}

func isInWord(b byte) bool {
	switch {
	case 'a' <= b && b <= 'z', 'A' <= b && b <= 'Z', '0' <= b && b <= '9':
		return true
	}
	return b == '_' || b == '-' || b == '.'
}

// certainty says what the name of a setting tells about its value.
type certainty int

const (
	unrelated certainty = iota
	possible            // it is a credential if it looks random, as for "key" or "password_hash"
	likely              // it is a credential, as for "db_password"
)

var (
	// hints rule out most names quickly: the name of a credential contains at least one of them.
	hints = []string{"pass", "pw", "secret", "token", "key", "auth", "salt", "psk", "credential"}
	// likelyName matches the end of a name in lower case.
	likelyName = lazyregexp.New(`(pass(word|wd|phrase)?|pwd|(^|[_.-]|root|bind)pw|secret|token|salt|psk|` +
		`credentials?|(^_|master)auth|key[_-](base|data)|` +
		`(api|app|access|account|auth|secret|private|preshared|master|signing|encryption|license)[_.-]?key)[_0-9]*$`)
	// harmlessName matches the names that only resemble those, such as nginx's proxy_pass.
	harmlessName = lazyregexp.New(
		`(proxy|cgi|uwsgi|grpc|memcached)_?pass$|(by|com)pass$|nopasswd$|pub(lic)?[_.-]?key`)
)

// IsName reports whether the name of a setting or flag says that its value is a credential.
func IsName(name string) bool { return classify(name) == likely }

func classify(name string) certainty {
	name = strings.ToLower(name)
	if !containsAny(name, hints) || harmlessName.MatchString(name) {
		return unrelated
	}
	if likelyName.MatchString(name) {
		return likely
	}
	return possible
}

func containsAny(text string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

// minRandom is the length of the shortest run of letters and digits that is taken for a random one.
const minRandom = 12

// looksRandom reports whether a value has a long run of both letters and digits, as hex and Base64 do.
func looksRandom(value string) bool {
	endsRun := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '+' }
	for run := range strings.FieldsFuncSeq(value, endsRun) {
		isMixed := strings.ContainsFunc(run, unicode.IsLetter) && strings.ContainsFunc(run, unicode.IsDigit)
		if len(run) >= minRandom && isMixed {
			return true
		}
	}
	return false
}

// harmlessValue matches what stands in the place of a credential without being one.
var harmlessValue = lazyregexp.New("^(?:" + strings.Join([]string{
	`(?i:true|false|yes|no|on|off|none|null|nil|required|optional|include|same-origin)$`, // a switch

	`(\d{1,3}|\W{0,3})$`,                      // a count, or punctuation
	`\.{0,2}/[a-z0-9_./-]+$`,                  // a file
	`\$([A-Z0-9_]+|[a-z_]+)( |$)|%[a-zA-Z]$`,  // a variable
	`\$\{|\$\(|\$__|\{\{|\{\$|\{env\.|<%|%\(`, // an expression of a template
	`<[\w -]+>$`,                              // a blank to fill in
	`!(secret|env_var|include)\b`,             // a reference in YAML
	`(files|compat)( |$)`,                     // passwd in nsswitch.conf
	`ENC\[`,                                   // encrypted by SOPS
}, "|") + ")")

func isHarmless(value string) bool { return harmlessValue.MatchString(value) }
