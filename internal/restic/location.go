package restic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"time"
	"unicode"

	"orch/internal/lazyregexp"
)

// The variables that Access.Env may have.
const (
	AccessKeyID     = "AWS_ACCESS_KEY_ID"
	SecretAccessKey = "AWS_SECRET_ACCESS_KEY"
	Region          = "AWS_DEFAULT_REGION"
)

// Kinds of locations.
const (
	Folder = "folder"
	S3     = "s3"
	SFTP   = "sftp"
)

// ProbePath is the path, below a target, of the repository for tests. It stays there, and marks the target.
const ProbePath = "probe"

// Location is a parsed URL of a target or a repository.
type Location struct {
	Kind             string
	URL              string // without a slash at its end
	User, Host, Port string // as far as the URL has them

	origin string // S3: scheme, host and port
	path   string // S3: /BUCKET/PATH. SFTP: the folder on the server.
}

var (
	sshName = lazyregexp.New(`^[A-Za-z0-9_:][A-Za-z0-9_.:@-]*$`)
	// layout splits the URL of a repository into the target's URL and the path below it.
	layout = lazyregexp.New(`^(.*)/(volumes/[^/]+/[^/]+|cluster|probe)$`)
)

// ParseURL checks the URL of a target or a repository. Its errors don't repeat the URL, which may have a password.
func ParseURL(text string) (Location, error) {
	l := Location{URL: strings.TrimRight(text, "/")}
	switch {
	case strings.ContainsFunc(text, unicode.IsControl), strings.TrimSpace(text) != text:
		return l, errors.New("the URL has a control character, or starts or ends with a space")
	case strings.HasPrefix(text, "/"):
		l.Kind = Folder
		l.URL = path.Clean(text)
		if l.URL == "/" {
			return l, errors.New("the root folder can't be a backup target: name a folder, such as /mnt/backups")
		}
		return l, nil
	case strings.HasPrefix(text, "s3:"):
		l.Kind = S3
		err := l.parseS3()
		return l, err
	case strings.HasPrefix(text, "sftp:"):
		l.Kind = SFTP
		err := l.parseSFTP()
		return l, err
	}
	return l, errors.New("a backup target is s3:HOST/BUCKET[/PATH], sftp:USER@HOST:/PATH or an absolute /FOLDER")
}

func (l *Location) parseS3() error {
	rest := strings.TrimPrefix(l.URL, "s3:")
	if !strings.HasPrefix(rest, "http://") && !strings.HasPrefix(rest, "https://") {
		rest = "https://" + strings.TrimPrefix(rest, "//")
	}
	u, err := url.Parse(rest)
	switch {
	case strings.Contains(rest, "@"):
		return fmt.Errorf("the URL must not have credentials: set %s and %s", AccessKeyID, SecretAccessKey)
	case err != nil, u.Hostname() == "", !hasBucket(u.Path), strings.ContainsAny(rest, "?#"):
		return errors.New("an S3 target is s3:HOST/BUCKET[/PATH], such as s3:s3.amazonaws.com/my-backups, " +
			"or s3:http://HOST:PORT/BUCKET[/PATH]")
	}
	l.Host = u.Hostname()
	l.Port = u.Port()
	l.origin = u.Scheme + "://" + u.Host
	l.path = u.Path
	hasScheme := l.URL == "s3:"+rest
	if !hasScheme { // restic then takes the path literally, without decoding escapes such as %20.
		l.path = strings.TrimPrefix(rest, l.origin)
	}
	return nil
}

// hasBucket reports whether a name follows the slash at the start of a URL's path.
func hasBucket(urlPath string) bool { return len(urlPath) >= 2 && urlPath[1] != '/' }

func (l *Location) parseSFTP() error {
	malformed := errors.New("an SFTP target is sftp:USER@HOST:/PATH, or sftp://USER@HOST:PORT//PATH")
	var dir string
	if strings.HasPrefix(l.URL, "sftp://") {
		u, err := url.Parse(l.URL)
		if err != nil || strings.ContainsAny(l.URL, "?#") {
			return malformed
		}
		if _, has := u.User.Password(); has {
			return errors.New("the URL must not have a password: SFTP targets use a key, see --ssh-key")
		}
		l.User = u.User.Username()
		l.Host = u.Hostname()
		l.Port = u.Port()
		dir = strings.TrimPrefix(u.Path, "/")
	} else {
		var login string
		login, dir, _ = strings.Cut(strings.TrimPrefix(l.URL, "sftp:"), ":")
		if user, host, found := strings.CutLast(login, "@"); found {
			l.User, l.Host = user, host
		}
	}
	switch {
	case l.User == "" || l.Host == "" || dir == "":
		return malformed
	case !sshName.MatchString(l.User) || !sshName.MatchString(l.Host):
		return errors.New(`an SFTP user or host has only letters, digits and "_.@-", and doesn't start with "-"`)
	case strings.HasPrefix(dir, "~"):
		return errors.New(`an SFTP path can't start with "~": a relative path starts in the user's home folder`)
	}
	l.path = path.Clean(dir)
	return nil
}

// Check returns an error unless a has all that the location needs, and nothing else.
func (l Location) Check(a Access) error {
	for _, name := range slices.Sorted(maps.Keys(a.Env)) {
		if !slices.Contains([]string{AccessKeyID, SecretAccessKey, Region}, name) {
			return fmt.Errorf("a backup target can't set the variable %q", name)
		}
		if strings.ContainsFunc(a.Env[name], unicode.IsControl) {
			return fmt.Errorf("%s has a control character, such as a line break", name)
		}
	}
	switch {
	case l.Kind != S3 && len(a.Env)+len(a.CA) > 0:
		return errors.New("only S3 targets have S3 credentials and a CA certificate")
	case l.Kind != SFTP && len(a.SSHKey)+len(a.HostKeys) > 0:
		return errors.New("only SFTP targets have an SSH key and host keys")
	case l.Kind == S3 && (a.Env[AccessKeyID] == "" || a.Env[SecretAccessKey] == ""):
		// Without them, restic would ask the cloud's metadata service for the credentials of the host.
		return fmt.Errorf("an S3 target needs credentials: set %s and %s", AccessKeyID, SecretAccessKey)
	case l.Kind == SFTP && len(a.SSHKey) == 0:
		return errors.New("an SFTP target needs a private key: pass --ssh-key FILE")
	case l.Kind == SFTP && strings.TrimSpace(a.HostKeys) == "":
		return errors.New("an SFTP target needs the server's host key: pass --known-hosts FILE")
	}
	return nil
}

// At returns the repository at a path below a target, such as "volumes/shop/data".
func At(targetURL, recoveryKey, repositoryPath string, a Access) Repository {
	return Repository{
		URL:      strings.TrimRight(targetURL, "/") + "/" + repositoryPath,
		Password: Password(recoveryKey, repositoryPath), Access: a,
	}
}

// splitURL is the reverse of At. It returns false for a URL that doesn't end with a path that orch uses.
func splitURL(repositoryURL string) (targetURL, repositoryPath string, ok bool) {
	m := layout.FindStringSubmatch(repositoryURL)
	if m == nil {
		return "", "", false
	}
	return m[1], m[2], true
}

// targetFolder returns the folder of the target that has a local repository.
func targetFolder(repository string) string {
	if target, _, ok := splitURL(repository); ok {
		return target
	}
	return path.Dir(repository)
}

// checkFolder refuses a target whose folder is missing. restic would create it, on whatever disk is there.
func checkFolder(ctx context.Context, repository string, timeout time.Duration) error {
	dir := targetFolder(repository)
	hung := fmt.Errorf("%w: the file system of %s has hung for %v", ErrStalled, dir, timeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, hung)
	defer cancel()
	return onDisk(ctx, func() error {
		info, err := os.Stat(dir)
		switch {
		case errors.Is(err, os.ErrNotExist):
			err = fmt.Errorf("%w: mount its disk, or create %s", ErrNoFolder, dir)
		case err == nil && !info.IsDir():
			err = fmt.Errorf("%s is not a folder", dir)
		}
		return err
	})
}

// onDisk waits for work until ctx ends. Nothing interrupts work while the server of a network file system is down.
func onDisk(ctx context.Context, work func() error) error {
	result := make(chan error, 1)
	go func() { result <- work() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
