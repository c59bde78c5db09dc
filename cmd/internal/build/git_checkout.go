package build

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"orch/engine/api"
)

// Checkout returns where the playbook at path is deployed from. envFiles are the values of --env-file. What git can't
// tell stays empty, with a note in log: it is no reason not to deploy.
func Checkout(ctx context.Context, log io.Writer, path string, envFiles []string) (*api.Checkout, error) {
	dir, err := realPath(filepath.Dir(path))
	if err != nil {
		return nil, fmt.Errorf("cannot find the folder of %s: %w", path, err)
	}
	c := &api.Checkout{Folder: dir}
	root := gitRoot(dir)
	if c.EnvFiles, err = envFileNames(envFiles, dir, cmp.Or(root, dir)); err != nil {
		return nil, err
	}
	if root == "" {
		return c, nil
	}
	subfolder, _ := below(root, dir)
	c.Subfolder = filepath.ToSlash(subfolder)
	ctx, cancel := context.WithTimeout(ctx, gitTimeout)
	defer cancel()
	if c.Remote, err = remoteOf(ctx, root); err == nil {
		c.RootCommits, err = rootCommits(ctx, root)
	}
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		fmt.Fprintf(log, "Note: the repository of %s is not recorded: %v\n", root, err)
	}
	return c, nil
}

// envFileNames returns names for env files that are the same in every checkout of the project under top, and from
// every working directory. It returns none for .env alone, which is the default.
func envFileNames(files []string, dir, top string) (names []string, err error) {
	for _, file := range files {
		// The file itself isn't resolved: a link such as prod.env may lead to another file after each rotation.
		folder, err := realPath(filepath.Dir(file))
		if err != nil {
			return nil, fmt.Errorf("cannot find the folder of %s: %w", file, err)
		}
		name := filepath.Join(folder, filepath.Base(file))
		if isWithin(top, name) {
			name, _ = filepath.Rel(dir, name) // both are absolute
		} else if strings.HasPrefix(file, "/dev/") {
			name = file // such as /dev/fd/63, whose real path has the id of this process
		}
		names = append(names, filepath.ToSlash(name))
	}
	if slices.Equal(names, []string{".env"}) {
		return nil, nil
	}
	return names, nil
}

// remoteOf returns the name of a repository's origin, or else of its first remote, or "".
func remoteOf(ctx context.Context, root string) (string, error) {
	const noMatch = 1 // https://git-scm.com/docs/git-config#_description
	// Unlike `git remote`, this doesn't apply url.insteadOf, with which CI adds its token or a mirror.
	out, err := git(ctx, root, "config", "--local", "-z", "--get-regexp", `^remote\..*\.url$`)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == noMatch {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	first := ""
	for entry := range strings.SplitSeq(out, "\x00") {
		key, url, _ := strings.Cut(entry, "\n")
		if key == "remote.origin.url" {
			return remoteName(url), nil
		}
		first = cmp.Or(first, url)
	}
	return remoteName(first), nil
}

// remoteName returns HOST/PATH for the URL of a remote, which is the same over SSH and HTTPS, and has no credentials.
// It returns "" if it can't tell those from the rest. The forms are in https://git-scm.com/docs/git-clone#_git_urls.
func remoteName(url string) string {
	// The address for a remote helper has any form, such as a command with its arguments.
	transport, _, hasHelper := strings.Cut(url, "::")
	isHelper := hasHelper && !strings.ContainsAny(transport, "/[")
	if isHelper || strings.ContainsFunc(url, unicode.IsSpace) {
		return ""
	}
	if end := strings.IndexAny(url, "?#"); end >= 0 {
		if strings.Contains(url[end:], "@") {
			return "" // either a password has the one character, or a token in the query has the other
		}
		url = url[:end]
	}
	_, address, hasScheme := strings.Cut(url, "://")
	if !hasScheme {
		address = url
	}
	address = address[strings.LastIndex(address, "@")+1:]
	host, path, _ := strings.Cut(address, "/")
	if colon := strings.LastIndex(host, ":"); colon > strings.LastIndex(host, "]") {
		if !hasScheme { // in host:team/shop, the path follows the colon; otherwise the port does
			path = strings.TrimPrefix(host[colon+1:]+"/"+path, "/")
		}
		host = host[:colon]
	}
	name := strings.TrimRight(strings.ToLower(host+"/"+path), "/")
	return strings.TrimRight(strings.TrimSuffix(name, ".git"), "/")
}

// rootCommits returns the commits without a parent in the history of HEAD, oldest first. It returns none for a shallow
// clone, whose history seems to start wherever it was cut off, and for a repository without commits.
func rootCommits(ctx context.Context, root string) ([]string, error) {
	shallow, err := git(ctx, root, "rev-parse", "--is-shallow-repository")
	if err != nil || strings.TrimSpace(shallow) == "true" {
		return nil, err
	}
	out, err := git(ctx, root, "rev-list", "--max-parents=0", "--reverse", "--ignore-missing", "HEAD", "--")
	return strings.Fields(out), err
}
