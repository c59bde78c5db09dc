// Package testhosts runs several Docker hosts on one Linux machine, for tests and
// benchmarks. Each has its own network, mount, UTS and PID namespaces, its own
// dockerd and sshd, and its own /etc, /home, /opt, /root, /run, /tmp,
// /usr/local and /var. The rest is the machine's, and shared. Docker
// and the mount options of /run, /tmp and /dev/shm are those of Debian 13.
//
// It needs root and the tools that Missing names. The hosts' network is isolated:
// DNS lookups of other names fail at once, and nothing outside the machine can be
// reached.
//
// A host ends when the process that started it does, even if that is killed. A
// folder and some empty cgroups are left then, which the next Up removes. Sets of
// several processes don't interfere. All methods are safe for concurrent use.
package testhosts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"
)

// Options configure a Set. By default its hosts can only reach each other.
type Options struct {
	// Docker starts a dockerd on each host, with the usual socket and folders.
	Docker bool
	// OldestDocker gives the hosts Docker 20.10 instead of Debian 13's.
	OldestDocker bool
	// NAT is how many of the hosts, the last ones, are each behind a NAT of
	// their own. The others see the NAT's address, and can't connect to it.
	NAT int
	// SSH starts an sshd on each host, on port 22. The key in KeyFile may log in
	// as root.
	SSH bool
	// Rented makes the hosts look like servers in a cloud: see scripts/cloud.sh. Over SSH, User may log in and use
	// sudo, and root may not.
	Rented bool
	// OwnUsr gives each host its own /usr, not just /usr/local, so that it can
	// install packages.
	OwnUsr bool
}

// Set is a number of hosts on one switch.
type Set struct {
	// Dir is a new folder for all files of the set. It has the same path on each host, where the rest of /tmp is the
	// host's own.
	Dir   string
	Hosts []*Host

	name    string // the names of its cgroups begin with it
	docker  string // the folder with Docker's programs, which comes first in the PATH of commands
	fabric  *fabric
	options Options
}

// Up starts n hosts, n1 and so on, and returns when their daemons answer. It
// returns Missing's error if the machine can't run hosts.
func Up(ctx context.Context, n int, o Options) (_ *Set, err error) {
	if err := Missing(); err != nil {
		return nil, err
	}
	if err := Sweep(); err != nil {
		return nil, err
	}
	s := &Set{options: o}
	if s.docker, err = findDocker(ctx, o); err != nil {
		return nil, err
	}
	if err := s.makeDir(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	if s.fabric, err = newFabric(ctx); err != nil {
		return nil, err
	}
	s.name = fmt.Sprintf("%s%d-%d", prefix, os.Getpid(), s.fabric.number)
	if o.Rented {
		if err := s.fabric.makeCloud(ctx, n); err != nil {
			return nil, err
		}
	}
	if o.SSH {
		if err := s.makeKeys(ctx, n); err != nil {
			return nil, err
		}
	}
	for i := range n {
		name := fmt.Sprintf("n%d", i+1)
		h := &Host{
			Name: name, Addr: s.fabric.addr(i), Dir: filepath.Join(s.Dir, name),
			set: s, port: fmt.Sprintf("p%d", i+1),
		}
		if i >= n-o.NAT {
			h.Outside, h.Addr = h.Addr, fmt.Sprintf("192.168.%d.2", i+1)
		} else if o.Rented {
			h.Outside, h.Addr = h.Addr, fmt.Sprintf("%s.%d", s.fabric.privateSubnet(), 11+i)
		}
		s.Hosts = append(s.Hosts, h)
	}
	var all errgroup.Group
	for _, h := range s.Hosts {
		all.Go(func() error {
			if err := h.boot(ctx, o); err != nil {
				return fmt.Errorf("cannot start host %q: %w", h.Name, err)
			}
			return nil
		})
	}
	return s, all.Wait()
}

func (s *Set) makeDir() (err error) {
	if s.Dir, err = os.MkdirTemp("", fmt.Sprintf("%s%d-", prefix, os.Getpid())); err != nil {
		return err
	}
	if s.Dir, err = filepath.Abs(s.Dir); err != nil {
		return err
	}
	for _, own := range owned {
		if strings.HasPrefix(s.Dir+"/", own+"/") {
			return fmt.Errorf("cannot create hosts in %q: each host has a %s of its own", s.Dir, own)
		}
	}
	return os.Chmod(s.Dir, 0o755) // users on a host who aren't root need it, too
}

// Close ends all processes of the hosts and removes the hosts.
func (s *Set) Close() error {
	var errs []error
	for _, h := range s.Hosts {
		errs = append(errs, h.halt(), removeCgroups(h.cgroup()))
	}
	// The cgroups are named after the fabric's number, which another set may take as soon as the fabric is closed.
	errs = append(errs, removeCgroups(s.name))
	if s.fabric != nil {
		errs = append(errs, s.fabric.close())
	}
	return errors.Join(append(errs, os.RemoveAll(s.Dir))...)
}
