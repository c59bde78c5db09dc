package pump

import "golang.org/x/sys/unix"

// bulk is how many bytes of one stream are spliced in one round.
const bulk = 512 << 10

// pipe carries bulk data from one socket to another without a copy, see splice(2). A loop needs only one while the
// sockets take everything; otherwise the pipe stays with the socket until it is empty.
type pipe struct {
	out, in int
	holds   int // bytes
}

// newPipe returns nil if the host lacks the resources.
func newPipe() *pipe {
	var fds [2]int
	if unix.Pipe2(fds[:], unix.O_CLOEXEC|unix.O_NONBLOCK) != nil {
		return nil
	}
	_, _ = unix.FcntlInt(uintptr(fds[0]), unix.F_SETPIPE_SZ, bulk) // a smaller pipe only takes more rounds
	return &pipe{out: fds[0], in: fds[1]}
}

func (p *pipe) close() {
	if p != nil {
		closeFD(p.out)
		closeFD(p.in)
	}
}

// splice moves what has arrived into a pipe for the peer. If nothing was moved and there is no error, a read has
// to find out why: splicing also stops at urgent data.
func (s *side) splice() (moved bool, err error) {
	l := s.pair.loop
	if l.spare == nil {
		l.spare = newPipe()
		if l.spare == nil {
			s.fullReads = 0
			return false, nil
		}
	}
	n, err := unix.Splice(s.fd, nil, l.spare.in, nil, bulk, unix.SPLICE_F_NONBLOCK)
	if n < chunk/4 {
		s.fullReads = 0 // the stream has slowed down, so it goes back to plain reads
	}
	if err != nil || n == 0 {
		return false, unlessBusy(err)
	}
	l.spare.holds = int(n)
	s.peer.pipe, l.spare = l.spare, nil
	return true, nil
}

// drain writes as much of the pipe as the socket takes.
func (s *side) drain() error {
	n, err := unix.Splice(s.pipe.out, nil, s.fd, nil, s.pipe.holds, unix.SPLICE_F_NONBLOCK)
	if err != nil {
		return unlessBusy(err)
	}
	s.addCount(int(n))
	s.pipe.holds -= int(n)
	if s.pipe.holds == 0 {
		l := s.pair.loop
		l.spare.close()
		l.spare, s.pipe = s.pipe, nil
	}
	return nil
}
