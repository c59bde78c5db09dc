package ingress

import (
	"bytes"
	"errors"
	"io"
	"net"
	"time"
)

// PostgreSQL's clients first ask whether the server speaks TLS ("SSL Session Encryption" in the manual's chapter on the
// protocol). Only then do they start TLS and name the server. So this process says yes for the task, which it asks once
// it knows which one that is.

// sslRequest is the question, and sslYes the answer.
var (
	sslRequest = []byte{0, 0, 0, 8, 4, 210, 22, 47}
	sslYes     = []byte("S")
)

var errNoTLS = errors.New("neither TLS nor a request for it")

// answerPostgres answers the question if the connection starts with it.
func (w *wire) answerPostgres() error {
	if err := w.fill(); err != nil {
		return err
	}
	if w.rest.in[w.rest.from] != sslRequest[0] {
		return nil // this may be TLS, whose first byte is 22
	}
	var first []byte
	for len(first) < len(sslRequest) {
		if err := w.fill(); err != nil {
			return err
		}
		b := make([]byte, len(sslRequest)-len(first))
		n := w.rest.take(b, len(b))
		first = append(first, b[:n]...)
	}
	if !bytes.Equal(first, sslRequest) {
		return errNoTLS
	}
	w.hello.postgres = true
	_, err := w.socket.Write(sslYes)
	return err
}

// askPostgres asks a task whether it speaks TLS, and returns an error unless it says yes in time.
func askPostgres(task net.Conn) error {
	defer time.AfterFunc(dialTimeout, func() { task.Close() }).Stop()
	if _, err := task.Write(sslRequest); err != nil {
		return err
	}
	answer := make([]byte, len(sslYes))
	if _, err := io.ReadFull(task, answer); err != nil {
		return err
	}
	if !bytes.Equal(answer, sslYes) {
		return errNoTLS
	}
	return nil
}
