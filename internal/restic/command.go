package restic

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// hostEnv returns the only variables of this process that restic gets.
func hostEnv() []string {
	env := []string{"TZ=UTC", "RESTIC_PROGRESS_FPS=2"}
	for _, name := range []string{
		"PATH", "TMPDIR", "SSL_CERT_FILE", "SSL_CERT_DIR",
		"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy",
	} {
		if value, ok := os.LookupEnv(name); ok {
			env = append(env, name+"="+value)
		}
	}
	return env
}

// command returns the command that runs restic on the repository, until ctx ends. files must outlive it.
func (r Repository) command(ctx context.Context, files *secretFiles, args []string) (*exec.Cmd, error) {
	l, err := ParseURL(r.URL)
	if err == nil {
		err = l.Check(r.Access)
	}
	if err == nil && l.Kind == Folder {
		err = checkFolder(ctx, l.URL, r.stallTimeout())
	}
	if err != nil {
		return nil, err
	}
	if r.Password == "" { // restic would take the first line of its input
		return nil, errors.New("the repository has no password")
	}
	if r.ReadOnly {
		if args, err = onlyReading(args); err != nil {
			return nil, err
		}
	}
	program, err := lookPath()
	if err != nil {
		return nil, err
	}
	flags := []string{"--repo=" + l.URL, "--no-cache"}
	if r.CacheDir != "" {
		flags = []string{"--repo=" + l.URL, "--cache-dir=" + r.CacheDir, "--cleanup-cache"}
	}
	if len(r.Access.CA) > 0 {
		ca, err := files.add(r.Access.CA)
		if err != nil {
			return nil, err
		}
		flags = append(flags, "--cacert="+ca)
	}
	if l.Kind == SFTP {
		ssh, err := sshCommand(l, r.Access, files)
		if err != nil {
			return nil, err
		}
		flags = append(flags, "--option=sftp.command="+ssh)
	}
	cmd := exec.CommandContext(ctx, program, append(flags, args...)...)
	cmd.Env = append(hostEnv(), "RESTIC_PASSWORD="+r.Password)
	for name, value := range r.Access.Env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	cmd.SysProcAttr = processAttributes()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGINT) }
	return cmd, nil
}

// sshCommand returns a command that uses nothing of the host's own configuration. restic splits it at spaces.
func sshCommand(l Location, a Access, files *secretFiles) (string, error) {
	if _, err := exec.LookPath("ssh"); err != nil {
		return "", errors.New("an SFTP target needs the program ssh: install the package openssh-client")
	}
	options, err := sshOptions(l, a, files)
	if err != nil {
		return "", err
	}
	if files.sshLog, err = files.add(nil); err != nil { // restic often exits before it has passed on ssh's messages
		return "", err
	}
	return fmt.Sprintf("ssh -E %s %s -s -- %s sftp", files.sshLog, strings.Join(options, " "), l.Host), nil
}

// sshOptions returns the arguments that ssh and sftp have in common.
func sshOptions(l Location, a Access, files *secretFiles) ([]string, error) {
	// ssh rejects a key without a line break at its end.
	key, err := files.add([]byte(strings.TrimSpace(string(a.SSHKey)) + "\n"))
	if err != nil {
		return nil, err
	}
	hosts, err := files.add([]byte(a.HostKeys + "\n"))
	if err != nil {
		return nil, err
	}
	words := []string{"-F", "/dev/null", "-o", "User=" + l.User}
	if l.Port != "" {
		words = append(words, "-o", "Port="+l.Port)
	}
	for _, option := range []string{
		"IdentityFile=" + key, "IdentitiesOnly=yes", "IdentityAgent=none", "PreferredAuthentications=publickey",
		"UserKnownHostsFile=" + hosts, "GlobalKnownHostsFile=/dev/null", "StrictHostKeyChecking=yes",
		"UpdateHostKeys=no", "CheckHostIP=no", "BatchMode=yes", "LogLevel=ERROR",
		"ConnectTimeout=30", "ServerAliveInterval=15", "ServerAliveCountMax=4",
	} {
		if strings.ContainsAny(option, " \t\"'\\,%") {
			return nil, fmt.Errorf("cannot pass %q to ssh: set TMPDIR to a folder with a plain name", option)
		}
		words = append(words, "-o", option)
	}
	return words, nil
}
