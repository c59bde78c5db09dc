package credential

import (
	"path"
	"strings"

	"orch/internal/lazyregexp"
	"orch/internal/textfile"
)

var (
	// storeName matches the names of env files, key stores, and the files in which programs keep their logins.
	storeName = lazyregexp.New(`(?i)^\.env|\.(env|key|p12|pfx|jks|keystore|keytab|kdbx)$|` +
		`(^|[._])(netrc|pgpass|htpasswd|htdigest|erlang\.cookie)$|^(userlist\.txt|shadow|sasl_passwd)$`)
	// secretsName matches names that say what a file holds, such as secrets.yaml or db_password.txt.
	secretsName = lazyregexp.New(`(?i)(^|[._-])(secrets?|credentials?|passwords?|tokens?|api[_-]?keys?|keyfile)` +
		`((\.\w+)?\.(ya?ml|json|toml|ini|conf|cfg|properties|xml|txt))?$`)
	sourceCode = lazyregexp.New(`(?i)\.([cm]?js|[jt]sx|ts|vue|py|php|rb|go|java|lua|pl|exs?|sql|html?|s?css|map)$`)
	envLine    = lazyregexp.New(`^(export +)?[A-Z_][A-Z0-9_]*=`)
	// keyMarks are in the private keys of PEM and OpenSSH, PGP, age, PuTTY, WireGuard and OpenVPN.
	keyMarks = []string{
		"PRIVATE KEY---", "PRIVATE KEY BLOCK---", "AGE-SECRET-KEY-", "PuTTY-User-Key", "PrivateKey =",
		"BEGIN OpenVPN Static key",
	}
)

// IsStore reports whether a file is of a kind that is made for credentials, so that any of its values may be one: an
// env file, a private key, or a file whose name or folder says so. file is its name or path.
func IsStore(file, text string) bool {
	text = decode(text)
	name := path.Base(file)
	if storeName.MatchString(name) || isEnvFile(text) || containsAny(text, keyMarks) {
		return true
	}
	if strings.Contains(text, "ENC[AES256_GCM,") {
		return false // SOPS has encrypted it so that it can be shared
	}
	return secretsName.MatchString(name) || path.Base(path.Dir(file)) == "secrets"
}

// isEnvFile reports whether a text sets variables and does nothing else.
func isEnvFile(text string) bool {
	setsVariable := false
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		if !envLine.MatchString(line) {
			return false
		}
		setsVariable = true
	}
	return setsVariable
}

// decode returns a text without what editors differ in: a byte order mark, UTF-16 and line endings.
func decode(text string) string {
	decoded, err := textfile.Lenient([]byte(text))
	if err != nil {
		return text // a binary file may still contain a key
	}
	return string(decoded)
}
