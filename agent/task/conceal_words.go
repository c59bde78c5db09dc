package task

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// A password that nobody has declared secret is often a word such as "postgres". Replacing that everywhere would make
// messages unreadable, and the placeholder in /var/lib/postgresql would give the password away.

// weakPassword is a recognized credential that only has letters.
type weakPassword struct {
	name string // of the variable or config that it is from
	// isOrdinary says that messages also use the word for other things. It is then only concealed where it stands as
	// a password, and otherwise wherever it is a whole word.
	isOrdinary bool
}

// commonWords are popular passwords that also occur in ordinary messages.
var commonWords = []string{
	"admin", "database", "default", "demo", "development", "docker", "example", "guest", "local", "mariadb", "mongo",
	"mysql", "pass", "password", "postgres", "redis", "root", "secret", "test", "token", "user",
}

var (
	letters = lazyregexp.New(`\pL+`)
	// wordInMessage matches a word in its group. Its other alternatives skip placeholders and escapes.
	wordInMessage = lazyregexp.New(`\$\{orch:secret:[^}]*\}|\\u[[:xdigit:]]{4}|\\[nrt]|%[[:xdigit:]]{2}|(\pL+)`)
	// passwordLabel matches the end of a text after which a password follows: a setting's name, or a flag.
	passwordLabel = lazyregexp.New(`(?i)((pass\w*|pwd?|secret|token|key)[\\"']* ?[=:] ?|` +
		`(-password|-pass|-secret|-token|requirepass|masterauth| -a) | -p)[\\"']*$`)
)

// labelSize is how many bytes before a word are searched for a passwordLabel.
const labelSize = 32

// nameVariable matches the variables that name a user or a database.
var nameVariable = lazyregexp.New(`(?i)(user|name|db|database)$`)

// ordinaryWords returns the lowercase words that messages about a task are likely to use: commonWords, and the names
// of its stack, service, image, user and database.
func ordinaryWords(as *api.Assignment) map[string]bool {
	texts := slices.Concat(commonWords, []string{as.GetStack(), as.GetService(), as.GetSpec().GetImage()})
	for name, value := range as.GetSpec().GetEnv() {
		if nameVariable.MatchString(name) && isWord(value) {
			texts = append(texts, value)
		}
	}
	words := map[string]bool{}
	for _, word := range letters.FindAllString(strings.Join(texts, " "), -1) {
		words[strings.ToLower(word)] = true
	}
	return words
}

func isWord(text string) bool { return letters.FindString(text) == text }

// concealWeak returns a message with placeholders instead of its weak passwords.
func (c Concealer) concealWeak(text string) string {
	if len(c.weak) == 0 {
		return text
	}
	var concealed strings.Builder
	copied := 0
	for _, match := range wordInMessage.Compiled().FindAllStringSubmatchIndex(text, -1) {
		start, end := match[2], match[3]
		if start < 0 {
			continue // a placeholder or an escape
		}
		if strings.HasSuffix(text[:start+1], " -p") {
			start++ // MySQL's flag has no space before its value
		}
		password, isPassword := c.weak[text[start:end]]
		if !isPassword {
			continue
		}
		if password.isOrdinary && !standsAsPassword(text[:start], text[end:]) {
			continue
		}
		concealed.WriteString(text[copied:start] + api.SecretPlaceholder(password.name, false))
		copied = end
	}
	return concealed.String() + text[copied:]
}

// standsAsPassword reports whether the texts before and after a word present it as a password.
func standsAsPassword(before, after string) bool {
	isInURL := strings.HasSuffix(before, ":") && strings.HasPrefix(after, "@")
	return isInURL || passwordLabel.MatchString(before[max(0, len(before)-labelSize):])
}
