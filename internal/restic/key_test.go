package restic

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/internal/testneed"
)

func TestPasswordIsWhatOpenSSLPrints(t *testing.T) {
	// RFC 4231, test case 2.
	require.Equal(t, "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843",
		Password("Jefe", "what do ya want for nothing?"))
	testneed.Programs(t, "openssl")
	key := NewKey()
	cmd := exec.Command("sh", "-c", `printf %s volumes/shop/data | openssl dgst -sha256 -hmac "$KEY" | sed 's/.* //'`)
	cmd.Env = append(os.Environ(), "KEY="+key)
	out, err := cmd.Output()
	require.NoError(t, err)
	require.Equal(t, Password(key, "volumes/shop/data")+"\n", string(out))
}

func TestEveryTypoInAKeyIsFound(t *testing.T) {
	key := NewKey()
	require.NoError(t, CheckKey(key))
	for i := range key {
		require.Error(t, CheckKey(key[:i]+key[i+1:]))
		for _, c := range "AZ270-" {
			if typo := key[:i] + string(c) + key[i+1:]; typo != key {
				require.Error(t, CheckKey(typo))
			}
		}
	}
}

func TestKeyFile(t *testing.T) {
	f := KeyFile{
		Cluster: "prod", ClusterID: "abc", Target: "offsite", URL: "sftp://ann@host:22//a #b", Key: NewKey(),
		Access: Access{
			Env: map[string]string{AccessKeyID: "id", SecretAccessKey: "a:b#c"}, CA: []byte("one\ntwo\n"),
			SSHKey:   []byte("-----BEGIN KEY-----\nabc\n-----END KEY-----\n"),
			HostKeys: "[host]:22 ssh-ed25519 AAAA\n|1|x ssh-rsa BBBB\n",
		},
	}
	text := string(f.Text())
	for name, edited := range map[string]string{
		"as it is": text, "Windows": "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") + "\r\n\r\n",
		"no indentation": strings.ReplaceAll(text, "\n  ", "\n"), "no last line break": strings.TrimSpace(text),
		"lowercase":       strings.Replace(text, f.Key, strings.ToLower(f.Key), 1),
		"Markdown":        "```yaml\n" + text + "```\n",
		"YAML":            "---\n" + text + "...\n",
		"comments":        strings.NewReplacer(f.Key, f.Key+"\t# checked", "offsite", "offsite  # AWS").Replace(text),
		"capitalized":     strings.NewReplacer("\nkey:", "\nKey:", "\nhost-keys:", "\nHost-keys:").Replace(text),
		"no-break spaces": strings.NewReplacer("a #b", "a #b", " ", "\u00a0").Replace(text),
		"invisible":       strings.Replace(text, f.Key, "\u200b"+f.Key+"\u200e", 1),
		"dashes":          strings.Replace(text, f.Key, strings.ReplaceAll(f.Key, "-", "\u2011"), 1),
	} {
		got, err := ParseKeyFile([]byte(edited))
		require.NoError(t, err, name)
		require.Equal(t, f, got, name)
	}
	got, err := ParseKeyFile([]byte(f.Key))
	require.NoError(t, err)
	require.Equal(t, KeyFile{Key: f.Key}, got)

	for edited, want := range map[string]string{
		"": `no line that starts with "key:"`, "secret text": "line 1 doesn't belong", text + text: "appears twice",
		strings.Replace(text, f.Key, f.Key[:30], 1): "has a typo",
		strings.ReplaceAll(text, "\n", " "):         "lost its line breaks",
		strings.ReplaceAll(text, "-----", "——-"):    "replaced hyphens",
		`{\rtf1\ansi ` + text:                       "save it as plain text",
	} {
		_, err := ParseKeyFile([]byte(edited))
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret text")
		require.NotContains(t, err.Error(), f.Key[:20])
	}
}

func TestKeyFileReplacesOnlyItself(t *testing.T) {
	path, f := filepath.Join(t.TempDir(), "key"), KeyFile{Key: NewKey()}
	require.NoError(t, f.Write(path))
	f.URL = "/new"
	require.NoError(t, f.Write(path))
	require.ErrorContains(t, KeyFile{Key: NewKey()}.Write(path), "another recovery key")
	got, err := ReadKeyFile(path)
	require.NoError(t, err)
	require.Equal(t, f, got)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode())

	require.NoError(t, os.WriteFile(path, []byte("notes"), 0o600))
	require.ErrorContains(t, f.Write(path), "not overwritten")
}

func TestParseURL(t *testing.T) {
	for text, want := range map[string]Location{
		"/mnt//b/":                 {Kind: Folder, URL: "/mnt/b"},
		"s3:host/bucket/":          {S3, "s3:host/bucket", "", "host", "", "https://host", "/bucket"},
		"s3:http://host:9000/b/p":  {S3, "s3:http://host:9000/b/p", "", "host", "9000", "http://host:9000", "/b/p"},
		"sftp:a@corp@host:backups": {SFTP, "sftp:a@corp@host:backups", "a@corp", "host", "", "", "backups"},
		"sftp://ann@[::1]:23//srv": {SFTP, "sftp://ann@[::1]:23//srv", "ann", "::1", "23", "", "/srv"},
	} {
		got, err := ParseURL(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got)
	}
	for _, text := range []string{
		"", "/", "backups", "rclone:x:y", "rest:http://host/", "/a\nb", "s3:host", "s3:http://host/", "s3:host/b?x",
		"s3:https://id:hunter2@host/b", "s3:id:hunter2@host/b", "sftp://ann:hunter2@host//srv",
		"sftp:ann:hunter2@host:/srv",
		"sftp:host:/srv", "sftp:ann@host", "sftp:ann@host:~/x", "sftp:-v@host:/srv", "sftp:ann@-v:/srv",
		"sftp://ann@-v//srv", "sftp://a%20b@host//srv", "sftp:ann@host -v:/srv", "sftp://ann@host:x//srv",
	} {
		_, err := ParseURL(text)
		require.Error(t, err, text)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

// It only builds the commands, and runs none.
func TestIncompleteAccessIsRefused(t *testing.T) {
	const s3, sftp = "s3:http://127.0.0.1:1/b", "sftp:ann@127.0.0.1:/srv"
	for want, r := range map[string]Repository{
		"needs credentials":      {URL: s3},
		"set " + AccessKeyID:     {URL: s3, Access: Access{Env: map[string]string{AccessKeyID: "id"}}},
		"can't set the variable": {URL: s3, Access: Access{Env: map[string]string{"RESTIC_CACHE_DIR": "x"}}},
		"needs a private key":    {URL: sftp},
		"server's host key":      {URL: sftp, Access: Access{SSHKey: []byte("key")}},
		"has no password":        {URL: t.TempDir()},
	} {
		_, err := r.command(t.Context(), &secretFiles{}, nil)
		require.ErrorContains(t, err, want)
	}
}

func TestInputEndsOnlyOnPurpose(t *testing.T) {
	if runtime.GOOS != "linux" {
		return // nodes run on Linux
	}
	for _, isComplete := range []bool{true, false} {
		ours, theirs, err := newInput()
		require.NoError(t, err)
		defer theirs.Close()
		defer ours.Close()
		ours.Write([]byte("text"))
		if isComplete {
			ours.CloseWrite()
		} else {
			ours.Close() // as the kernel does when the process dies
		}
		got, err := io.ReadAll(theirs)
		require.Equal(t, "text", string(got))
		require.Equal(t, isComplete, err == nil)
	}
}

func TestInstallation(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	install := func(version string) {
		script := "#!/bin/sh\necho >>" + bin + "/calls\necho restic " + version + " compiled with go1.19.8\n"
		require.NoError(t, os.WriteFile(bin+"/new", []byte(script), 0o755))
		require.NoError(t, os.Rename(bin+"/new", bin+"/restic"))
	}
	var i Installation
	check := func(want string) {
		t.Helper()
		i.Update(t.Context())
		i.Update(t.Context())
		require.Equal(t, want, i.Version())
	}
	check("")
	install("0.12.1")
	check("")
	install("0.18.0-dev")
	check("0.18.0-dev")
	require.NoError(t, os.Remove(bin+"/restic"))
	check("")
	calls, _ := os.ReadFile(bin + "/calls")
	require.Len(t, calls, 2)
}
