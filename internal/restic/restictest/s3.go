package restictest

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"orch/internal/restic"
)

// The S3 server's only credentials and bucket.
const (
	AccessKeyID     = "ORCHTESTKEYID"
	SecretAccessKey = "orch-test-secret-access-key"
	bucket          = "backups"
)

// Fault is how the S3 server misbehaves.
type Fault int

// The faults.
const (
	Healthy     Fault = iota
	Down              // connections are closed without a response
	Unavailable       // status 503
	Full              // nothing can be written
	FullOfData        // only small files can, such as locks
	Hanging           // no request gets a response until the fault ends
	HangingData       // only those for data don't
)

// S3 is gofakes3 behind a proxy that checks the access key's id, though not the signature, and injects faults. Its
// errors are those of https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html, and for a full disk,
// MinIO's ErrStorageFull in cmd/api-errors.go.
type S3 struct {
	URL    string // of a target
	Access restic.Access

	store http.Handler

	mu      sync.Mutex
	fault   Fault
	changed chan struct{} // closed when the fault changes
}

// NewS3 serves on l until the test ends. If l is nil, it listens on the loopback interface.
func NewS3(t testing.TB, l net.Listener) *S3 {
	t.Helper()
	backend := s3mem.New()
	err := backend.CreateBucket(bucket)
	if err == nil && l == nil {
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		t.Fatal(err)
	}
	s := &S3{
		URL: fmt.Sprintf("s3:http://%s/%s/orch", l.Addr(), bucket),
		Access: restic.Access{Env: map[string]string{
			restic.AccessKeyID: AccessKeyID, restic.SecretAccessKey: SecretAccessKey,
		}},
		store: gofakes3.New(backend).Server(), changed: make(chan struct{}),
	}
	server := &http.Server{Handler: s, ErrorLog: log.New(io.Discard, "", 0)} // clients hang up
	var serving sync.WaitGroup
	serving.Go(func() { server.Serve(l) })
	t.Cleanup(func() {
		s.Set(Down)
		server.Close()
		serving.Wait()
	})
	return s
}

// Env returns the credentials as variables for `orch backup target add`.
func (s *S3) Env() []string {
	return []string{restic.AccessKeyID + "=" + AccessKeyID, restic.SecretAccessKey + "=" + SecretAccessKey}
}

// Set starts a fault, and ends the previous one.
func (s *S3) Set(f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.changed)
	s.fault, s.changed = f, make(chan struct{})
}

// faultOf returns the fault that hits a request.
func (s *S3) faultOf(r *http.Request) (Fault, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isData, isWrite := strings.Contains(r.URL.Path, "/data/"), r.Method == http.MethodPut
	if f := s.fault; f == Healthy || (f == Full || f == FullOfData) && !isWrite ||
		(f == FullOfData || f == HangingData) && !isData {
		return Healthy, nil
	}
	return s.fault, s.changed
}

// ServeHTTP serves a request, so that a test can put another server in front.
func (s *S3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch fault, changed := s.faultOf(r); {
	case fault == Down:
		panic(http.ErrAbortHandler)
	case fault == Hanging, fault == HangingData:
		<-changed
		s.ServeHTTP(w, r)
	case fault == Unavailable:
		refuse(w, r, http.StatusServiceUnavailable, "ServiceUnavailable", "Service is unable to handle request.")
	case !strings.Contains(r.Header.Get("Authorization"), "Credential="+AccessKeyID+"/"):
		refuse(w, r, http.StatusForbidden, "InvalidAccessKeyId",
			"The AWS Access Key Id you provided does not exist in our records.")
	case fault == Full, fault == FullOfData:
		refuse(w, r, http.StatusInsufficientStorage, "XMinioStorageFull",
			"Storage backend has reached its minimum free drive threshold. Please delete a few objects to proceed.")
	default:
		s.store.ServeHTTP(w, r)
	}
}

func refuse(w http.ResponseWriter, r *http.Request, status int, code, message string) {
	io.Copy(io.Discard, r.Body)
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, `<?xml version="1.0" encoding="UTF-8"?><Error><Code>%s</Code><Message>%s</Message></Error>`,
		code, message)
}
