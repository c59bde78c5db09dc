package clusterapi

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/encrypted"
	"orch/engine/spec"
)

// GetRecipient returns the public key for which the files of a stack are encrypted. The stack needn't exist.
func (s *Server) GetRecipient(
	_ context.Context, r *connect.Request[api.GetRecipientRequest],
) (*connect.Response[api.GetRecipientResponse], error) {
	if err := spec.Validate(&api.StackSpec{Name: r.Msg.Stack}); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	recipient := encrypted.KeyOf(s.Key, r.Msg.Stack).Recipient()
	return connect.NewResponse(&api.GetRecipientResponse{Recipient: recipient}), nil
}

// decrypt returns the values of a stack's secrets that are in encrypted files of its bundle.
func (s *Server) decrypt(stack *api.StackSpec, b *api.Bundle) (all []*api.GivenSecret, err error) {
	for _, sec := range stack.Secrets {
		from := sec.GetSource().GetEncrypted()
		if from == nil {
			continue
		}
		value, why := encrypted.KeyOf(s.Key, stack.Name).Value(fileWith(b, from.Digest), from.Key)
		if why == nil && len(value) == 0 {
			why = errors.New("it is empty")
		}
		if why != nil {
			err = errors.Join(err, spec.Problem{
				Origin: sec.Origin, Text: fmt.Sprintf("secret %q: cannot read %s: %v", sec.Name, from.Path, why),
			})
		}
		all = append(all, &api.GivenSecret{Name: sec.Name, Value: value})
	}
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return all, nil
}

// fileWith returns the file of a bundle that has a SHA-256, or nil.
func fileWith(b *api.Bundle, digest string) []byte {
	for _, f := range b.Files {
		if fmt.Sprintf("%x", sha256.Sum256(f.Content)) == digest {
			return f.Content
		}
	}
	return nil
}
