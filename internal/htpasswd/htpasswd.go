// Package htpasswd reads the files of Apache's htpasswd, and checks passwords against their hashes: bcrypt (-B), MD5
// (-m, the default), SHA-256 (-2), SHA-512 (-5) and SHA-1 (-s).
package htpasswd

import (
	"crypto/sha1"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"orch/internal/lazyregexp"
)

// User is an entry of a file. Its hash is empty if the line has none.
type User struct {
	Name, Hash string
	Line       int
}

// Parse returns the entries of a file. It skips empty lines and comments, also those after a hash.
func Parse(file []byte) (all []User) {
	for i, line := range strings.Split(strings.TrimPrefix(string(file), "\ufeff"), "\n") {
		all = append(all, parseLine(line, i+1)...)
	}
	return all
}

// parseLine returns the entries of a line, which may have several with blanks between them.
func parseLine(line string, number int) (users []User) {
	for {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			return users
		}
		name, rest, _ := strings.Cut(line, ":")
		end := strings.IndexAny(rest, ": \t\r")
		if end < 0 {
			end = len(rest)
		}
		users = append(users, User{Name: name, Hash: rest[:end], Line: number})
		line = rest[end:]
		// A third field is a comment, and so is text that can't be another NAME:HASH.
		if strings.HasPrefix(line, ":") || !strings.Contains(line, ":") {
			return users
		}
	}
}

var (
	hashes = lazyregexp.New(`^(\$2[a-z]?\$(0[4-9]|[12]\d|3[01])\$[./A-Za-z0-9]{53}` +
		`|\{SHA\}[+/A-Za-z0-9]{27}=` +
		`|\$(apr)?1\$[^$]{0,8}\$[./A-Za-z0-9]{22}` +
		`|\$5\$(rounds=[1-9]\d{3,8}\$)?[^$]{0,16}\$[./A-Za-z0-9]{43}` +
		`|\$6\$(rounds=[1-9]\d{3,8}\$)?[^$]{0,16}\$[./A-Za-z0-9]{86})$`)
	schemes = lazyregexp.New(`^(\$(2[a-z]?|apr1|1|5|6)\$|\{SHA\})`)
)

// IsSupported reports whether a hash is complete and of a kind that Matches can check.
func IsSupported(hash string) bool { return hashes.MatchString(hash) }

// Check returns an error if a file has no users, or one who could never log in. The error quotes nothing of the file,
// which may hold passwords.
func Check(file []byte) error {
	const advice = "write each user's line with `htpasswd -nB NAME`"
	users := Parse(file)
	if len(users) == 0 {
		return errors.New("it lists no users; " + advice)
	}
	for _, u := range users {
		why := "has a password in plain text or an unsupported hash, such as that of `htpasswd -d`"
		switch {
		case u.Hash == "":
			why = "isn't of the form NAME:HASH"
		case IsSupported(u.Hash):
			continue
		case strings.HasPrefix(u.Hash, "$$"):
			why = "has a hash with $$ for each $, which only Compose files need"
		case schemes.MatchString(u.Hash):
			why = "has an incomplete or damaged hash"
		}
		return fmt.Errorf("line %d %s; %s", u.Line, why, advice)
	}
	return nil
}

// longestPassword is the most bytes that htpasswd accepts. The time for SHA-crypt grows with the square of the length.
const longestPassword = 256

// Matches reports whether a hash is that of a password.
func Matches(hash, password string) bool {
	var computed string
	switch {
	case strings.HasPrefix(hash, "$2"):
		return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
	case !IsSupported(hash):
		return false
	case hash[0] == '{':
		sum := sha1.Sum([]byte(password))
		computed = "{SHA}" + base64.StdEncoding.EncodeToString(sum[:])
	case len(password) > longestPassword:
		return false
	default:
		settings := hash[:strings.LastIndexByte(hash, '$')]
		computed = settings + "$" + crypt(settings, []byte(password))
	}
	return subtle.ConstantTimeCompare([]byte(hash), []byte(computed)) == 1
}
