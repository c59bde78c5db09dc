package credential

import (
	"net/url"
	"strings"

	"orch/internal/lazyregexp"
)

// minToken is the length of the shortest text that token matches.
const minToken = 20

// token matches the tokens that say who has issued them: GitHub, GitLab, npm, Slack, Stripe, Vault, SendGrid, Google
// and AWS, and JSON Web Tokens.
var token = lazyregexp.New(`^((gh[pousr]_|github_pat_|glpat-|npm_|xox[abpr]-|[sr]k_live_|sk-|hvs\.|SG\.|AIza).+|` +
	`AKIA[A-Z0-9]{16}|eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+)$`)

func isToken(word string) bool {
	return len(word) >= minToken && token.MatchString(word) && looksRandom(word)
}

// patterns match, in their first group, the credentials that have no name. Regular expressions are slow, so each is
// only tried on the lines that contain its hint, in any case.
var patterns = []struct {
	hint    string
	pattern *lazyregexp.Regexp
}{
	// The password of a URL. People don't always escape its slashes, but a number before a slash is a port.
	{"://", lazyregexp.New(`://[^/:\s"'{]*:(\d+|\d*[^\d/\s"'][^\s"']*?)@[^@/\s"',]*(?:[/\s"',]|$)`)},
	// A token in the place of the user.
	{"://", lazyregexp.New(`://([\w-]{20,})@`)},
	// The address of MySQL in Go.
	{"@tcp(", lazyregexp.New(`\w:([^\s"']+)@tcp\(`)},
	// The webhooks of Slack and Discord.
	{"hooks", lazyregexp.New(`(?:hooks\.slack\.com/services/\w+|/api/webhooks)/\w+/([\w-]+)`)},
	{"authorization", lazyregexp.New(`(?i)authorization\W+(?:bearer|basic|token) +([\w.~+/=-]+)`)},
	{"identified", lazyregexp.New(`(?i)identified (?:with \w+ )?by +['"]([^'"]+)`)},      // MySQL
	{"password", lazyregexp.New(`\b(?:login|user) +\S+ +(?:insecure-)?password +(\S+)`)}, // .netrc, HAProxy
	{"stats auth", lazyregexp.New(`stats auth +[^:\s]+:(\S+)`)},                          // HAProxy
	{"--", lazyregexp.New(`--(?:password|requirepass|token) +([^\s"'-][^\s;]*)`)},        // a command's flag
	{"user ", lazyregexp.New(`^user \S+ .*?>(\S+)`)},                                     // Redis's ACLs
	{`"auth"`, lazyregexp.New(`"auth": *"([A-Za-z0-9+/=]{12,})"`)},                       // Docker's logins
	{"${", lazyregexp.New(`(?i)\$\{\w*(?:password|secret|token):-?([^?+=}-][^}]*)\}`)},   // a variable's default
	{":5432:", pgpassLine},
	{":*:", pgpassLine},
	// Redis Sentinel, and the logins in the commands of Redis, curl and MySQL.
	{"auth-pass", lazyregexp.New(`sentinel +auth-pass +\S+ +["']?([^\s"']+)`)},
	{"-cli ", lazyregexp.New(`\b(?:redis|valkey)-cli (?:[^|;&]*? )?-a +["']?([^\s"'$][^\s"';]*)`)},
	{"curl ", lazyregexp.New(`\bcurl (?:[^|;&]*? )?(?:-u *|--user +)["']?[\w.@-]+:([^\s"']+)`)},
	{" -p", lazyregexp.New(`\b(?:mysql|mariadb)(?:-?dump|-?admin)? (?:[^|;&]*? )?-p["']?([^\s"'$][^\s"']*)`)},
	// Hashes of passwords, which can be cracked.
	{"$", lazyregexp.New(`(\$(?:2[aby]|apr1|argon2id?|[1567y])\$[\w./$=,+]{20,})`)},
	{"scram-sha-256$", lazyregexp.New(`(SCRAM-SHA-256\$\d+:[\w+/=$:]+)`)},
}

var pgpassLine = lazyregexp.New(`^[\w.*-]+:(?:\d+|\*):[\w*-]+:[\w*-]+:(\S+)`)

func findByPatterns(text string) (found []string) {
	for line := range strings.Lines(text) {
		lower := strings.ToLower(line)
		for _, p := range patterns {
			if !strings.Contains(lower, p.hint) {
				continue
			}
			for _, match := range p.pattern.FindAllStringSubmatch(line, -1) {
				found = append(found, withUnescaped(match[1])...)
			}
		}
	}
	return found
}

// withUnescaped returns a part of a URL, and what it stands for if that differs.
func withUnescaped(part string) []string {
	if meant, err := url.PathUnescape(part); err == nil && meant != part {
		return []string{part, meant}
	}
	return []string{part}
}

var (
	// urlParts matches a URL. Its groups are the user, if that has no password, and all that follows the host.
	urlParts = lazyregexp.New(`://(?:([^/:@\s]+):?@)?[^/?#\s"']*([^\s"']*)`)
	// ordinaryPart matches what is more likely the name of a user, a database or an option than a token.
	ordinaryPart = lazyregexp.New(`^(.{0,7}|[a-z]{1,15}([_.-][a-z]{1,15})*)$`)
	optionName   = lazyregexp.New(`[?&;][\w.-]+=`)
)

// URLTokens returns the parts of the URLs in a text that may be tokens. It is for a text that is known to be secret,
// as services put their tokens anywhere: in the place of the user, in the path or in the query.
func URLTokens(text string) (tokens []string) {
	isSeparator := func(r rune) bool { return strings.ContainsRune("/?&#", r) }
	for _, match := range urlParts.FindAllStringSubmatch(text, -1) {
		user := match[1]
		pathAndValues := optionName.ReplaceAllString(match[2], "/")
		for _, part := range append(strings.FieldsFunc(pathAndValues, isSeparator), user) {
			if !ordinaryPart.MatchString(part) {
				tokens = append(tokens, withUnescaped(part)...)
			}
		}
	}
	return tokens
}
