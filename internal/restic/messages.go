package restic

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"unicode"

	"orch/internal/lazyregexp"
)

var (
	errIncomplete  = errors.New("restic could not read all files")
	errSkipped     = errors.New("it has skipped snapshots")
	errFull        = errors.New("the target is full")
	errUnwritable  = errors.New("the server can't write the file; its disk may be full or read-only")
	errDiskFull    = errors.New("a disk of this node is full")
	errDenied      = errors.New("the target refuses access")
	errHostKey     = errors.New("the server's SSH host key is not the one that the target was added with")
	errCertificate = errors.New("the server's certificate is not trusted")
	errDown        = errors.New("the target can't be reached")
	errThrottled   = errors.New("the target throttles requests")
	errArchived    = errors.New("the target has moved the data to an archive")
	errRegion      = errors.New("the target rejects the request")
	errSignature   = fmt.Errorf("%w: the secret key may not belong to the key ID", errDenied)
	errWrongKey    = fmt.Errorf("%w: no key fits its config", ErrDamaged)
	errLeftoverKey = fmt.Errorf("%w: it has a key but no config", ErrDamaged)
)

const replaceHint = "`orch backup target add NAME URL --replace` "

// causes recognizes restic's words, and those of ssh and S3 servers in them. The first match counts, so whatever is
// wrong with the target or the node comes before any conclusion about the repository.
var causes = []struct {
	kind   error
	words  *lazyregexp.Regexp
	advice string
}{
	{errHostKey, lazyregexp.New(`Host key verification failed`), replaceHint + "stores a new one"},
	{errCertificate, lazyregexp.New(`x509: `), "--cacert names the certificate of its CA"},
	{errFull, lazyregexp.New(`(?i)Save\(<.*(no space left|quota|storage full|minimum free|cap exceeded)|` +
		`[0-9a-f]{64}-tmp-\d+: (no space left|disk quota)`), "make room there, or keep fewer backups"},
	{errUnwritable, lazyregexp.New(`Save\(<.*SSH_FX_FAILURE`), ""}, // SFTP has no code for a full disk
	{errDiskFull, lazyregexp.New(`no space left on device|disk quota exceeded`), ""},
	{errDenied, lazyregexp.New(`(?i)Access Denied|Access Key Id|signature we calculated|403 Forbidden|Load key "|` +
		`Permission denied \(|(: |401 )Unauthorized$`), replaceHint + "changes its credentials"},
	{errSignature, lazyregexp.New(`Signature validation failed`), // Backblaze B2
		replaceHint + "changes its credentials"},
	{errDenied, lazyregexp.New(`(?i)(Save\(<|config file|create repository|/locks/).*` +
		`(permission denied|read-only file)`), ""},
	{errRegion, lazyregexp.New(`400 Bad Request|301 Moved Permanently|the region \S+ is wrong`),
		"check that " + Region + " and the host in the URL name the bucket's region"},
	{errArchived, lazyregexp.New(`not valid for the (object's storage class|current state of the object)`),
		"bring the objects back to a standard storage class, and remove the lifecycle rule that archives them"},
	{errDown, lazyregexp.New(`server gave HTTP response to HTTPS client`),
		"for a server without TLS, write the URL as s3:http://HOST/BUCKET/PATH"},
	{errThrottled, lazyregexp.New(`(?i)reduce your (\w+ )?request|SlowDown|Too Many Requests`), ""},
	{ErrWrongPassword, lazyregexp.New(`wrong password or no key found`), ""},
	{ErrLocked, lazyregexp.New(`repository is already locked`), ""},
	{errDown, lazyregexp.New(`dial tcp: lookup ([^ .]+[ :]|.*no such host)`),
		"check the host in the URL: it comes before the bucket, as in s3:s3.amazonaws.com/BUCKET/PATH"},
	{errDown, lazyregexp.New(`(?i)dial tcp|connection (refused|reset|lost|closed|timed out)|no route to host|` +
		`i/o timeout|resolve hostname|Service (Unavailable|is unable)|Bad Gateway|an internal error|` +
		`ssh command exited|start the sftp session`), ""},
	{ErrNoRepository, lazyregexp.New(`(unable to open config file: |^Stat\(<config/).*` + notFound +
		`|repository does not exist`), ""},
	{ErrNoSnapshot,
		lazyregexp.New(`no matching ID found|(Load\(<snapshot/|failed to find snapshot).*` + notFound), ""},
	{errLeftoverKey, lazyregexp.New(`repository already contains keys`), ""},
	{errWrongKey, lazyregexp.New(`config or key \w+ is damaged`),
		"if it has never had a backup, its creation was interrupted: delete its folder on the target"},
	{ErrDamaged, lazyregexp.New(`ciphertext verification failed|not found in (repository|index)|[uU]nknown blob|` +
		`invalid data returned|wrong data returned|does not match id|config file has zero size|` +
		`blob <\S+> not found|Data seems to be missing|` +
		`(Load\(<(data|index)/|StreamPack).*(` + notFound + `|too short|range is not satisfiable)`),
		"`restic check --read-data` shows the extent, with the variables under \"Restore with restic alone\" in " +
			"docs/disasters.md"},
}

// notFound has the words of a folder, an SFTP server and an S3 server for a file that is missing.
const notFound = `(no such file or directory|file does not exist|specified (key|bucket) does not exist)`

var (
	skipped = lazyregexp.New(`^Ignoring |could not load snapshot`)
	gone    = lazyregexp.New(`no matching ID found|` + notFound)
)

// isSkip reports whether a message says that restic has ignored a snapshot that may exist. It exits with 0 then.
func isSkip(line string) bool {
	if strings.Contains(line, "could not load snapshots") { // The whole list has failed.
		return true
	}
	if strings.HasPrefix(line, "unable to remove snapshot/") { // This is from `forget` in 0.17 and 0.18.
		return true
	}
	return skipped.MatchString(line) && !gone.MatchString(line)
}

// noise matches lines that add nothing: stack traces, and advice that isn't orch's.
var noise = lazyregexp.New(`^(github\.com/|golang\.org/|main\.|runtime\.|[^ ]+\.(go|s):\d+$|` +
	`Is there a repository|the .unlock. command|storage ID|(s3:|sftp:|/)[^ ]*$|@)|signal interrupt received`)

// failure is an error of restic itself.
type failure struct {
	kind         error // may be nil
	text, advice string
}

func (f *failure) Error() string { return strings.TrimSuffix(f.text+"; "+f.advice, "; ") }
func (f *failure) Unwrap() error { return f.kind }

// WithoutCluster adapts the advice in an error to someone who restores a cluster, and so has no target to change.
func WithoutCluster(err error) error {
	f, ok := errors.AsType[*failure](err)
	if !ok || !strings.HasPrefix(f.advice, replaceHint) {
		return err
	}
	advice := "to use other credentials than the key file's, set " + AccessKeyID + " and " + SecretAccessKey +
		" for S3, or pass --ssh-key for SFTP"
	if f.kind == errHostKey {
		advice = "if the server has a new one, pass it with --known-hosts"
	}
	return &failure{f.kind, f.text, advice}
}

// messages are the first and the last lines that restic has written to its standard error.
type messages struct {
	secrets  []string
	isLocal  bool             // the repository is a folder
	giveUp   func()           // is called when restic retries what won't succeed
	retrying func(why string) // is called when it retries anything

	hasSkipped bool // see isSkip
	hasPrinted bool // whether it has written to its standard output, too
	lines      []string
	retries    map[string]int // by the request, of those that have a limit
}

func (m *messages) add(raw []byte) {
	const maxLines, maxLength = 40, 400
	line := plain(raw)
	for _, secret := range m.secrets {
		if len(secret) >= 8 { // shorter ones would match ordinary words
			line = strings.ReplaceAll(line, secret, "[secret]")
		}
	}
	line = strings.Join(strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || unicode.IsControl(r) }), " ")
	if line == "" || noise.MatchString(line) {
		return
	}
	m.hasSkipped = m.hasSkipped || isSkip(line)
	if m.isLocal && strings.HasPrefix(line, "Load(<") { // elsewhere, a broken connection looks the same
		line = strings.Replace(line, "unexpected EOF", "the file is too short", 1)
	}
	if len(line) > maxLength {
		line = line[:maxLength/2] + "..." + line[len(line)-maxLength/2:]
	}
	if len(m.lines) == maxLines {
		m.lines = slices.Delete(m.lines, maxLines/2, maxLines/2+1)
	}
	m.lines = append(m.lines, strings.ToValidUTF8(line, "?"))

	if request, _, isRetry := strings.Cut(line, " returned error, retrying"); isRetry {
		m.retry(request, line)
	}
}

// How often one request may fail before its call ends: if the reason won't go away, and if the target throttles it. The
// latter takes about a minute, during which other backups wait for the node.
const maxHopelessTries, maxThrottledTries = 3, 6

// retry reports a request that restic would retry for minutes, and ends the call if that is in vain.
func (m *messages) retry(request, line string) {
	cause := causeOf(line)
	if cause != nil {
		m.retrying(cause.text)
	} else {
		m.retrying("a request has failed" + quote(line))
	}
	limit, isLimited := maxTries(request, cause)
	if !isLimited {
		return
	}
	m.retries[request]++
	if m.retries[request] == limit {
		m.giveUp()
	}
}

// maxTries returns how often a request may fail for a cause, which is nil if it is unknown.
func maxTries(request string, cause *failure) (limit int, isLimited bool) {
	switch {
	case strings.HasPrefix(request, "Stat(<config/"): // the first request, which restic 0.14 tries once
		return 1, true
	case cause == nil || cause.kind == errDown: // It may pass, so restic decides when to give up.
		return 0, false
	case cause.kind == errSignature: // The first request has passed, and B2 also says this of valid keys at times.
		return 0, false
	case cause.kind == errThrottled:
		return maxThrottledTries, true
	}
	return maxHopelessTries, true
}

// causeOf returns the failure that some lines name, or nil.
func causeOf(lines ...string) *failure {
	for _, c := range causes {
		for _, line := range slices.Backward(lines) {
			if c.words.MatchString(line) {
				return &failure{c.kind, c.kind.Error() + quote(line), c.advice}
			}
		}
	}
	return nil
}

// message is a line of JSON on restic's standard error.
type message struct {
	Type                  string `json:"message_type"`
	Message, Item, During string
	Error                 struct {
		Message string
		Err     syscall.Errno
	}
}

// reason returns the text of the error. restic 0.14 encodes the fields of Go's errors, and many have none.
func (m message) reason() string {
	if m.Error.Err != 0 {
		return m.Error.Err.Error()
	}
	return m.Error.Message
}

// plain returns the text of a line, which may be JSON.
func plain(line []byte) string {
	var m message
	_ = json.Unmarshal(line, &m) // A field of an unexpected type leaves the others usable.
	if m.Type == "" {
		return string(line)
	}
	if m.Item != "" {
		return strings.TrimSuffix(fmt.Sprintf("error for %s: %s", m.Item, m.reason()), ": ")
	}
	return cmp.Or(m.Message, m.reason())
}

// has reports whether any line contains a text.
func (m *messages) has(text string) bool {
	return slices.ContainsFunc(m.lines, func(line string) bool { return strings.Contains(line, text) })
}

// hasDelivered reports whether the caller has got some of a call's output. Repeating the call would send that twice.
func (m *messages) hasDelivered(c call) bool { return m.hasPrinted && c.stdout != nil }

// quote returns restic's first and last words in parentheses, after a space.
func (m *messages) quote() string {
	if len(m.lines) == 0 {
		return ""
	}
	return quote(slices.Compact([]string{m.lines[0], m.lines[len(m.lines)-1]})...)
}

var retrying = lazyregexp.New(`^Fatal: | returned error, retrying after [^:]*`)

func quote(lines ...string) string {
	for i, line := range lines {
		lines[i] = retrying.ReplaceAllString(line, "")
	}
	return " (restic: " + strings.Join(lines, "; ") + ")"
}

// exitIncomplete is the exit code of a backup that has saved a snapshot without some files.
const exitIncomplete = 3

// explain returns the error of a run that has failed. ended says how the process has ended.
func (m *messages) explain(code int, ended error) error {
	if code == exitIncomplete && m.has("source file could not be read") {
		return &failure{kind: errIncomplete, text: errIncomplete.Error() + quote(m.lines[0])}
	}
	return cmp.Or(causeOf(m.lines...), &failure{text: fmt.Sprintf("restic has failed: %v%s", ended, m.quote())})
}

// IsUnreadable reports whether restic has failed to read a backup, and the node isn't known to be at fault.
func IsUnreadable(err error) bool {
	if errors.Is(err, ErrDamaged) {
		return true
	}
	f, ok := errors.AsType[*failure](err)
	return ok && f.kind != errDiskFull
}
