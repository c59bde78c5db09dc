package eval

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/internal/child"
)

// workerChild is a running child, which answers one question at a time.
type workerChild struct {
	*child.Process
	in  io.WriteCloser
	out *bufio.Reader

	answered int // number of answered questions
}

// startChild starts a child with a limit for the time of a strategy.
func startChild(limit time.Duration) (*workerChild, error) {
	p := limitedChild(context.Background(), child.Strategy, limit)
	in, out, err := p.StartWithPipes()
	return &workerChild{Process: p, in: in, out: bufio.NewReader(out)}, err
}

// end closes the input of an idle child, which ends it, and waits for it.
func (c *workerChild) end() {
	c.in.Close()
	c.Wait()
}

// kill kills the child and returns how it ended.
func (c *workerChild) kill() error {
	c.Signal(os.Kill)
	return c.Wait()
}

// ask passes a question to the child and returns its answer. If there was none,
// answered is false, and err is the reason.
func (c *workerChild) ask(q rollout.Question) (op *api.Op, answered bool, err error) {
	if err := c.writeQuestion(q); err != nil {
		return nil, false, err
	}
	for {
		kind, body, err := readMessage(c.out)
		if err != nil {
			return nil, false, err
		}
		switch kind {
		case needBundleMessage:
			err = writeFrame(c.in, bundleMessage, q.Bundle, nil)
		case opMessage:
			op := &api.Op{}
			if err = proto.Unmarshal(body, op); err == nil {
				return op, true, nil
			}
		case errorMessage:
			var a childResponse
			if err = json.Unmarshal(body, &a); err == nil {
				if len(a.Diagnostics) > 0 {
					return nil, true, &Error{a.Diagnostics}
				}
				return nil, true, errors.New(strings.Join(a.Warnings, "\n"))
			}
		default:
			err = fmt.Errorf("unexpected message %q", kind)
		}
		if err != nil {
			return nil, false, err
		}
	}
}

// writeQuestion sends a question with only the hash of its bundle. The child requests the files if it lacks them.
func (c *workerChild) writeQuestion(q rollout.Question) error {
	rest := questionTrailer{Params: q.ParamsJson, Alert: q.Alert, IsPolicy: q.Scale != nil}
	if q.Bundle != nil {
		rest.Bundle = hashOf(q.Bundle)
	}
	if rest.IsPolicy {
		scale, err := proto.Marshal(q.Scale)
		if err != nil {
			return err
		}
		rest.Scale = scale
	}
	restJSON, err := json.Marshal(rest)
	if err != nil {
		return err
	}
	r := q.Rollout
	question := &api.Rollout{
		Id: r.GetId(), ServiceId: r.GetServiceId(), ApiVersion: r.GetApiVersion(), Policy: r.GetPolicy(),
		From: r.GetFrom(), FromVersion: r.GetFromVersion(), To: r.GetTo(), ToVersion: r.GetToVersion(),
		Journal: q.Journal,
	}
	return writeFrame(c.in, questionMessage, question, restJSON)
}
