package eval

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// maxBundles is how many bundles a child caches, the most recently used first.
const maxBundles = maxModules

// StrategyMain is the main function of child.Strategy, which answers the questions of a Worker until its input ends.
func StrategyMain(args []string) error {
	_, limit, err := boundChild(args)
	if err != nil {
		return err
	}
	w := &questionReader{in: bufio.NewReader(os.Stdin), out: bufio.NewWriter(os.Stdout)}
	strategies := &Strategies{MaxTime: limit}
	for {
		q, err := w.question()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := w.writeAnswer(strategies.Next(q)); err != nil {
			return err
		}
		if err := w.out.Flush(); err != nil {
			return err
		}
	}
}

// questionReader reads questions and caches their bundles.
type questionReader struct {
	in      *bufio.Reader
	out     *bufio.Writer
	bundles []*api.Bundle
}

func (w *questionReader) question() (q rollout.Question, err error) {
	kind, body, err := readMessage(w.in)
	if err != nil {
		return q, err
	}
	r := &api.Rollout{}
	rest, err := unframe(body, r)
	var a questionTrailer
	if err == nil {
		err = json.Unmarshal(rest, &a)
	}
	if err == nil && a.IsPolicy {
		q.Scale = &api.ScaleInput{}
		err = proto.Unmarshal(a.Scale, q.Scale)
	}
	if err != nil || kind != questionMessage {
		return q, fmt.Errorf("cannot read the question %q: %w", kind, err)
	}
	q = rollout.Question{Rollout: r, Journal: r.Journal, ParamsJson: a.Params, Alert: a.Alert, Scale: q.Scale}
	if a.Bundle != "" {
		q.Bundle, err = w.bundle(a.Bundle)
	}
	return q, err
}

// bundle returns a bundle from the cache, or requests it from the parent.
func (w *questionReader) bundle(hash string) (*api.Bundle, error) {
	i := slices.IndexFunc(w.bundles, func(b *api.Bundle) bool { return b.Hash == hash })
	if i >= 0 {
		b := w.bundles[i]
		w.bundles = slices.Insert(slices.Delete(w.bundles, i, i+1), 0, b)
		return b, nil
	}
	err := writeMessage(w.out, needBundleMessage, nil)
	if err == nil {
		err = w.out.Flush()
	}
	if err != nil {
		return nil, err
	}
	kind, body, err := readMessage(w.in)
	b := &api.Bundle{}
	if err == nil {
		_, err = unframe(body, b)
	}
	if err != nil || kind != bundleMessage {
		return nil, fmt.Errorf("cannot read the bundle %q: %w", kind, err)
	}
	b.Hash = hash
	w.bundles = slices.Insert(w.bundles, 0, b)
	w.bundles = w.bundles[:min(len(w.bundles), maxBundles)]
	return b, nil
}

// writeAnswer answers with a strategy's op, or with its failure if there is none.
func (w *questionReader) writeAnswer(op *api.Op, failure error) error {
	if op == nil {
		return w.writeError(failure)
	}
	body, err := proto.Marshal(op)
	if err != nil {
		return err
	}
	return writeMessage(w.out, opMessage, body)
}

// writeError answers with an error.
func (w *questionReader) writeError(err error) error {
	a := childResponse{Failed: true}
	if e, ok := errors.AsType[*Error](err); ok {
		a.Diagnostics = e.Diagnostics
	} else {
		a.Warnings = []string{err.Error()}
	}
	body, err := json.Marshal(a)
	if err != nil {
		return err
	}
	return writeMessage(w.out, errorMessage, body)
}
