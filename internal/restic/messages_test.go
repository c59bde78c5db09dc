package restic

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// These are what restic 0.14 has printed in situations that need root, and the forms of newer versions
// (doc/075_scripting.rst in its sources).
func TestExplain(t *testing.T) {
	id := strings.Repeat("ab", 32)
	for printed, want := range map[string]error{
		"Fatal: unable to save snapshot: write /b/data/ab/" + id + "-tmp-16: no space left on device": errFull,
		"ignoring error for /a: write /volume/a: no space left on device":                             errDiskFull,

		`Save(<data/60f1>) returned error, retrying after 1s: Write: sftp: "Failure" (SSH_FX_FAILURE)`: errUnwritable,
		"ssh: connect to host nas port 22: Connection refused":                                         errDown,

		"Load(<data/60f1>, 9, 0) returned error, retrying after 1s: read: connection reset by peer\n" +
			"ignoring error for /: id 10ca not found in repository": errDown,
		"Fatal: unable to open config file: Stat: The mount does not exist": nil,

		`{"message_type":"exit_error","code":10,"message":"Fatal: repository does not exist"}`:      ErrNoRepository,
		`{"message_type":"exit_error","code":12,"message":"Fatal: wrong password or no key found"}`: ErrWrongPassword,
	} {
		m := messages{giveUp: func() {}, retrying: func(string) {}, retries: map[string]int{}}
		for line := range strings.Lines(printed) {
			m.add([]byte(line))
		}
		require.Equal(t, want, errors.Unwrap(m.explain(1, errors.New("exit status 1"))), printed)
	}
}

// restic 0.14 has printed these for versitygw, for a proxy in front of it, and for s3://acme/prod.
func TestAdviceForS3(t *testing.T) {
	const lookup = `Get "https://acme/prod/?location=": dial tcp: lookup `
	for printed, want := range map[string]string{
		"400 Bad Request": "check that AWS_DEFAULT_REGION",
		"Unauthorized":    "changes its credentials",
		lookup + "acme on 127.0.0.53:53: server misbehaving": "it comes before the bucket",
		lookup + "backups.acme: no such host":                "it comes before the bucket",
		"http: server gave HTTP response to HTTPS client":    "s3:http://HOST",
	} {
		require.ErrorContains(t, causeOf("Fatal: unable to open config file: Stat: "+printed), want)
	}
}

// B2 says this of a wrong key (github.com/laurent22/joplin/issues/7359), but also in the middle of an upload with a
// valid one (github.com/longhorn/longhorn/issues/11728).
func TestSignatureRefusedByB2(t *testing.T) {
	cause := causeOf("Fatal: unable to open config file: Stat: Signature validation failed")
	require.ErrorIs(t, cause, errDenied)
	require.ErrorContains(t, cause, "changes its credentials")
	_, isLimited := maxTries("Save(<data/60f1>)", cause)
	require.False(t, isLimited)
}

// The reasons are from https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html.
func TestRetries(t *testing.T) {
	for reason, want := range map[string]struct {
		tries int // 0: restic decides
		cause error
	}{
		"Please reduce your request rate.":                                {maxThrottledTries, errThrottled},
		"The operation is not valid for the current state of the object.": {maxHopelessTries, errArchived},
		"We encountered an internal error. Please try again.":             {0, errDown},
	} {
		var tries, gaveUp int
		var reported string
		m := messages{
			giveUp: func() { gaveUp = tries }, retrying: func(why string) { reported = why }, retries: map[string]int{},
		}
		for tries = 1; tries <= 10; tries++ {
			m.add([]byte("Load(<index/df38>, 0, 0) returned error, retrying after 1.3s: " + reason))
		}
		require.Equal(t, want.tries, gaveUp, reason)
		require.Equal(t, want.cause.Error()+" (restic: Load(<index/df38>, 0, 0): "+reason+")", reported)
		m.add([]byte("error: error loading index df38: " + reason))
		require.ErrorIs(t, m.explain(1, nil), want.cause, "else a check would rebuild the index")
	}
}

func TestErrorsHaveNoSecretsAndNoEscapes(t *testing.T) {
	m := messages{secrets: []string{"the-secret-key", ""}}
	m.add([]byte("Fatal: the server says \x1b[2J the-secret-key"))
	require.EqualError(t, m.explain(1, errors.New("exit status 1")),
		"restic has failed: exit status 1 (restic: the server says [2J [secret])")
}

// The forms are those of internal/ui/backup/json.go in the sources of restic 0.14 and 0.18.
func TestOnlyFilesThatAreGoneMayBeLeftOut(t *testing.T) {
	for fields, want := range map[string]bool{
		`"item":".","error":{"Op":"lstat","Err":2}`:                          true,
		`"item":".","error":{"message":"open .: no such file or directory"}`: true,
		`"item":"gone","error":{}`:                                           true,
		`"item":".","error":{}`:                                              false,
		`"item":"caf\ufffd","error":{}`:                                      false,
		`"item":"gone","error":{"Op":"read","Err":5}`:                        false,
	} {
		s := skippedFiles{dir: t.TempDir()}
		for _, fields := range []string{fields, `"item":"other","error":{"Err":2}`} {
			s.take([]byte(`{"message_type":"error","during":"archival",` + fields + "}"))
		}
		require.Equal(t, want, s.onlyGone(), fields)
	}
}
