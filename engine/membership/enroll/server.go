package enroll

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"sync"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Store is the part of the replicated state that a Server needs.
type Store interface {
	Propose(context.Context, *api.Command) (state.Result, error)
	View() state.View
}

// Server implements api.NodeService and signs certificates.
type Server struct {
	Store Store
	Key   seal.Key // of the cluster's data
	// Announced is called with the announcements of engines.
	Announced func(*api.AnnounceRequest)
	// PrepareToLeave returns an error if the engines would have no quorum without a node.
	PrepareToLeave func(node string) error
	// AwaitRemoval returns once a removed node has no vote any more.
	AwaitRemoval func(ctx context.Context, node string) error
	// Departing is held from the check that an engine may leave or be demoted until that is committed, so that the
	// check of the next one counts it.
	Departing sync.Mutex
}

const keyName = "ca" // the name under which the CA's key is sealed

// NewTrust returns the trust of a new cluster. It seals the CA's key with the cluster's data key.
func NewTrust(certificate, key []byte, data seal.Key) (*api.Trust, error) {
	sealed, err := data.Seal(keyName, key)
	if err != nil {
		return nil, err
	}
	return &api.Trust{Current: &api.Root{Certificate: certificate, Key: sealed}, Since: timestamppb.Now()}, nil
}

// authority unseals the key of a CA, so that it can sign.
func (s *Server) authority(r *api.Root) (*ca.Authority, error) {
	if r == nil {
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("the cluster has no CA yet"))
	}
	key, err := s.Key.Open(keyName, r.Key)
	if err != nil {
		return nil, err
	}
	return ca.Parse(r.Certificate, key)
}

// Roots returns the certificates (DER) of the CAs to trust, the signing one first.
func Roots(t *api.Trust) [][]byte {
	var all [][]byte
	for _, r := range []*api.Root{t.GetCurrent(), t.GetNext(), t.GetPrevious()} {
		if r != nil {
			all = append(all, r.Certificate)
		}
	}
	return all
}

// Engines returns the cluster's engines, sorted by name.
func Engines(v state.View) []*api.Peer {
	var all []*api.Peer
	for _, n := range v.Engines() {
		if n.EngineAddress != "" {
			all = append(all, &api.Peer{NodeId: n.Id, Name: n.Name, Address: n.EngineAddress})
		}
	}
	slices.SortFunc(all, func(a, b *api.Peer) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Membership returns a node's membership without a certificate, or nil if there is no such node.
func Membership(v state.View, node string) *api.Membership {
	n, c := v.Node(node), v.Cluster()
	if n == nil || c.GetTrust() == nil {
		return nil
	}
	current := ca.Digest(c.Trust.Current.GetCertificate())
	// The node has to renew its certificate if that is from another CA than the current one, as during a rotation. The
	// issuer is "" until its agent has reported it.
	issuer := n.Facts.GetIssuer()
	return &api.Membership{
		ClusterId: c.Id, ClusterName: c.Name, NodeId: n.Id, Name: n.Name, Role: n.Role,
		Roots: Roots(c.Trust), Bridges: c.Trust.Bridges, Engines: Engines(v),
		Renew: issuer != "" && issuer != current, LogArchiveSize: c.LogArchiveSize,
	}
}

// Sign returns a node's membership with a certificate for its key.
func (s *Server) Sign(node string, csr []byte) (*api.Membership, error) {
	v := s.Store.View()
	m := Membership(v, node)
	if m == nil {
		return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no node %s", node))
	}
	public, digest, err := ca.ParseRequest(csr)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if digest != v.Node(node).KeyDigest {
		return nil, connect.NewError(connect.CodePermissionDenied, fmt.Errorf("node %q has another key", m.Name))
	}
	signer, err := s.authority(v.Cluster().Trust.Current)
	if err != nil {
		return nil, err
	}
	m.Certificate, err = signer.Sign(ca.Subject{Role: ca.Role(m.Role), ID: node}, public)
	m.Renew = false // this is the renewed certificate
	return m, err
}

// Admit makes a host a node, or returns a new certificate for an existing node with the same key.
// It adds the labels to those that the node has.
func (s *Server) Admit(ctx context.Context, r *api.AdmitRequest) (*api.Membership, error) {
	_, digest, err := ca.ParseRequest(r.Csr)
	switch {
	case err != nil:
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	case r.NodeId == "" || r.Name == "":
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New("a node needs an id and a name"))
	case r.Role != string(ca.Engine) && r.Role != string(ca.Agent):
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("a node's role is engine or agent, not %q", r.Role))
	case r.Role == string(ca.Engine) && r.EngineAddress == "":
		return nil, connect.NewError(connect.CodeInvalidArgument,
			errors.New("an engine needs an address where the others reach it"))
	}
	if err := s.put(ctx, r, digest); err != nil {
		return nil, err
	}
	return s.Sign(r.NodeId, r.Csr)
}

// put updates the row of a node that is admitted again with the same key and name, or else proposes a new row.
func (s *Server) put(ctx context.Context, r *api.AdmitRequest, digest string) error {
	old := s.Store.View().Node(r.NodeId)
	if old != nil && old.KeyDigest == digest && old.Name == r.Name {
		return s.propose(ctx, &api.Command{Kind: &api.Command_SetNode{SetNode: &api.SetNode{
			Id: r.NodeId, Labels: r.Labels, Role: r.Role, EngineAddress: r.EngineAddress, HostKey: r.HostKey,
		}}})
	}
	// Apply refuses this if the id has another key or was removed, or if another node has the name.
	return s.propose(ctx, &api.Command{Kind: &api.Command_PutNode{PutNode: newNode(r, digest)}})
}

func newNode(r *api.AdmitRequest, digest string) *api.Node {
	now := timestamppb.Now()
	return &api.Node{
		Id: r.NodeId, Name: r.Name, Role: r.Role, RoleSince: now, Availability: api.NodeActive, Labels: r.Labels,
		Status: api.NodeDown, StatusSince: now, StatusReasonPhrase: phrase.NotConnected,
		EngineAddress: r.EngineAddress, KeyDigest: digest, HostKey: r.HostKey, CreatedAt: now,
	}
}

// FirstEngine returns the row of an engine that no other one admits: the first of a new cluster, or
// of a restored one.
func FirstEngine(id, name, address string, public crypto.PublicKey) (*api.Node, error) {
	digest, err := ca.KeyDigest(public)
	r := &api.AdmitRequest{NodeId: id, Name: name, Role: string(ca.Engine), EngineAddress: address}
	return newNode(r, digest), err
}

// propose commits a command. It returns refusals with the code that clients act on.
func (s *Server) propose(ctx context.Context, c *api.Command) error {
	c.Time = timestamppb.Now()
	_, err := s.Store.Propose(ctx, c)
	var refusal *state.Refusal
	switch {
	case err == nil:
		return nil
	case errors.As(err, &refusal) && refusal.Kind == state.NotFound:
		return connect.NewError(connect.CodeNotFound, err)
	case errors.As(err, &refusal):
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return Unavailable(err)
}

// Unavailable returns the error for a command that was not committed. If nothing was changed, it
// has the reason that makes clients retry.
func Unavailable(err error) error {
	out := connect.NewError(connect.CodeUnavailable, err)
	if isAgain(err) {
		out.Meta().Set(api.ReasonHeader, api.ReasonAgain)
	}
	return out
}

// Refusal returns the error for a change of the engines that isn't possible, or not on this leader.
func Refusal(err error) error {
	if isAgain(err) {
		return Unavailable(err)
	}
	return connect.NewError(connect.CodeFailedPrecondition, err)
}

// isAgain reports whether an error says that nothing was changed, and that the request may succeed on the next leader.
func isAgain(err error) bool {
	var a interface{ Again() bool }
	return errors.As(err, &a) && a.Again()
}

// Operator returns an operator's credentials with a certificate for the key of a request. subject supplies what o
// doesn't, such as the certificate's lifetime.
func (s *Server) Operator(o *api.Operator, csr []byte, subject ca.Subject) (*api.OperatorCredentials, error) {
	v := s.Store.View()
	public, _, err := ca.ParseRequest(csr)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	signer, err := s.authority(v.Cluster().GetTrust().GetCurrent())
	if err != nil {
		return nil, err
	}
	subject.Role = ca.Operator
	subject.ID = o.Name
	subject.Level = o.Role
	cert, err := signer.Sign(subject, public)
	if err != nil {
		return nil, err
	}
	c := v.Cluster()
	return &api.OperatorCredentials{
		ClusterId: c.Id, ClusterName: c.Name, Certificate: cert, Roots: Roots(c.Trust), Bridges: c.Trust.Bridges,
		Engines: api.OperatorPeers(v.Engines()), Role: o.Role,
	}, nil
}
