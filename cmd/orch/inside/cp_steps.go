package inside

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/bzip2"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"orch/agent/tunnel/taskcopy"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/tunnels"
	"orch/engine/api"
)

// copier runs the steps of a copy: stat, pack and unpack. Each step opens a tunnel, and the node's agent normally
// carries it out itself. The request also has an equivalent `test` or `tar` command, which runs in the task otherwise.
type copier struct {
	cmd                    *cobra.Command
	client                 clients.Cluster
	followLink, keepOwners bool
	progress               *progress
}

// usesTar is the reason for the limits of a copy by command lines.
const usesTar = "the task's own tar has to copy: the node's agent is too old, or can't enter the container"

func (c *copier) download(task, path, to string) error {
	if c.followLink {
		// Any path will do: this only finds out whether the agent or tar would copy.
		at, err := c.stat(task, "/")
		if err != nil {
			return err
		}
		task = at.task // a service's name could select another task for the next step
		if at.needsTar {
			return errors.New("-L is not possible: " + usesTar)
		}
	}
	dir, name := taskcopy.Split(path)
	l, err := c.open(task, &api.TunnelCopy{Step: api.TunnelCopy_STEP_PACK, Path: path, FollowLink: c.followLink},
		"tar", "-cf", "-", "-C", dir, "./"+name)
	if err != nil {
		return err
	}
	defer l.Close()
	if to == "-" {
		return c.finish(l, term.Raw(c.cmd.OutOrStdout()))
	}
	r, w := io.Pipe()
	sent := make(chan error, 1)
	go func() {
		err := c.finish(l, io.MultiWriter(w, c.progress))
		sent <- err
		w.CloseWithError(err)
	}()
	err = taskcopy.Receive(r, name, to, taskcopy.Owners{Keep: c.keepOwners})
	select {
	case remote := <-sent: // if the task has failed, the local error is only a consequence of that
		return cmp.Or(remote, err)
	default: // unpacking has ended first, and the sender would block on the pipe forever
		l.Cancel()
		r.Close()
		<-sent
		return err
	}
}

func (c *copier) upload(from, task, path string) error {
	var source taskcopy.Source
	if from != "-" {
		var err error
		if source, err = taskcopy.Find(from, c.followLink); err != nil {
			return err
		}
		if source.Mode()&fs.ModeSymlink != 0 {
			fmt.Fprintf(c.cmd.ErrOrStderr(), "Note: %s is copied as a symbolic link; -L copies its target.\n", from)
		}
	}
	at, err := c.stat(task, path)
	switch {
	case err != nil:
		return err
	case at.needsTar && c.keepOwners:
		return errors.New("-a is not possible: " + usesTar)
	case at.needsTar:
		fmt.Fprintf(c.cmd.ErrOrStderr(), "Note: an interruption may damage files, as %s.\n", usesTar)
	}
	if from == "-" {
		if at.Kind != taskcopy.Folder {
			return fmt.Errorf("%s has no folder %s", at.task, path)
		}
		return c.send(at.task, at.Path, func(w io.Writer) error { return decompress(w, os.Stdin) })
	}
	_, name := taskcopy.Split(from)
	dir, name, err := at.Place(name, source.IsDir())
	if err != nil {
		return err
	}
	if name == "." { // the target keeps its mode
		name = ""
	}
	return c.send(at.task, dir, func(w io.Writer) error { return source.Pack(w, name) })
}

// decompress copies an archive that may be compressed with gzip or bzip2.
func decompress(w io.Writer, archive io.Reader) (err error) {
	r := bufio.NewReader(archive)
	start, _ := r.Peek(10) // io.Copy reports an error
	archive = r
	switch {
	case bytes.HasPrefix(start, []byte("\x1f\x8b\x08")): // gzip's magic number
		if archive, err = gzip.NewReader(r); err != nil {
			return err
		}
	case bytes.HasPrefix(start, []byte("BZh")) && bytes.HasSuffix(start, []byte("1AY&SY")):
		// These are the magic numbers of a bzip2 stream and its first block. The first alone may start a file name.
		archive = bzip2.NewReader(r)
	}
	_, err = io.Copy(w, archive)
	return err
}

// remoteTarget is what is at a path of a task.
type remoteTarget struct {
	taskcopy.Target
	task     string // id
	needsTar bool   // the agent runs the steps' command lines
}

// stat finds out what is at a path of a task. An agent that carries out the step itself responds with JSON at the first
// attempt. Any other runs `test`, which takes one attempt for each kind of file.
func (c *copier) stat(task, path string) (remoteTarget, error) {
	at := remoteTarget{Target: taskcopy.Target{Path: path, Kind: taskcopy.Missing}, task: task, needsTar: true}
	for _, test := range []struct {
		flag string
		kind taskcopy.Kind
	}{{"-d", taskcopy.Folder}, {"-f", taskcopy.File}} {
		l, err := c.open(at.task, &api.TunnelCopy{Step: api.TunnelCopy_STEP_STAT, Path: path}, "test", test.flag, path)
		if err != nil {
			return at, err
		}
		var out bytes.Buffer
		err = c.finish(l, &out)
		l.Close()
		at.task = l.Task.Id
		switch {
		case err == exitCode(1): // the path is not of this kind
			continue
		case err != nil:
			return at, err
		case out.Len() == 0: // test prints nothing
			at.Kind = test.kind
			return at, nil
		}
		at.needsTar = false
		err = json.Unmarshal(out.Bytes(), &at.Target)
		return at, err
	}
	return at, nil
}

// send has a task extract the archive that pack writes.
func (c *copier) send(task, dir string, pack func(io.Writer) error) error {
	l, err := c.open(task, &api.TunnelCopy{Step: api.TunnelCopy_STEP_UNPACK, Path: dir, KeepOwners: c.keepOwners},
		"tar", "-xof", "-", "-C", dir)
	if err != nil {
		return err
	}
	defer l.Close()
	unreadable := make(chan error, 1)
	go func() { // nobody waits for it, as it may read a terminal
		if err := pack(io.MultiWriter(l, c.progress)); err != nil && !errors.Is(err, io.ErrClosedPipe) {
			unreadable <- err
			l.Cancel() // the task must not mistake a partial archive for the whole
			return
		}
		_ = l.CloseWrite() // the step may have ended
	}()
	err = c.finish(l, io.Discard)
	if err != nil && len(unreadable) > 0 {
		return <-unreadable
	}
	return err
}

func (c *copier) open(task string, step *api.TunnelCopy, argv ...string) (*tunnels.Link, error) {
	command := &api.TunnelCommand{Argv: argv, Stdin: step.Step == api.TunnelCopy_STEP_UNPACK}
	defer explainWait(c.cmd.ErrOrStderr(), task)()
	return tunnels.Open(c.cmd.Context(), c.client, &api.TunnelStart{
		Target: task, What: &api.TunnelStart_Command{Command: command}, Copy: step,
	})
}

// exitCode is the error of a program in the task that has failed.
type exitCode int32

func (e exitCode) Error() string { return fmt.Sprintf("exit code %d", int32(e)) }

// finish writes a step's output to w, and returns nil if the step has succeeded.
func (c *copier) finish(l *tunnels.Link, w io.Writer) error {
	result, err := l.Print(w, c.cmd.ErrOrStderr())
	switch {
	case err != nil:
		return cmp.Or(context.Cause(c.cmd.Context()), err)
	case result.Error != "":
		return errors.New(result.Error)
	case result.ExitCode != 0:
		return exitCode(result.ExitCode)
	}
	return nil
}
