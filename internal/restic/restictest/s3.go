package restictest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/stretchr/testify/require"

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
	Throttled         // index files can't be read, with status 503
	Archived          // data can't be read, as in Glacier
)

// S3 is a server behind a proxy that checks the access key's id, and injects faults. The proxy's
// errors are those of https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html, and for a full disk,
// MinIO's ErrStorageFull in cmd/api-errors.go.
type S3 struct {
	URL    string // of a target
	Access restic.Access

	store http.Handler
	dir   string // in which versitygw keeps the bucket's objects as files

	mu      sync.Mutex
	fault   Fault
	changed chan struct{} // closed when the fault changes
}

// NewS3 serves on l until the test ends. If l is nil, it listens on the loopback interface. The server is versitygw if
// $ORCH_TEST_VERSITYGW has the path of that program, as in `.ci/restic`, and otherwise the fake of NewFakeS3.
func NewS3(t testing.TB, l net.Listener) *S3 {
	t.Helper()
	program := os.Getenv("ORCH_TEST_VERSITYGW")
	if program == "" {
		return NewFakeS3(t, l)
	}
	root, socket := t.TempDir(), "@orch-test-"+rand.Text()
	cmd := exec.CommandContext(t.Context(), program, "--quiet", "--port", socket, "posix", root)
	cmd.Env = []string{"ROOT_ACCESS_KEY_ID=" + AccessKeyID, "ROOT_SECRET_ACCESS_KEY=" + SecretAccessKey}
	require.NoError(t, errors.Join(os.Mkdir(filepath.Join(root, bucket), 0o700), cmd.Start()))
	t.Cleanup(func() { cmd.Wait() })
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }
	require.Eventually(t, func() bool {
		conn, err := dial(t.Context(), "", "")
		return err == nil && conn.Close() == nil
	}, time.Minute, 10*time.Millisecond, "versitygw doesn't listen")
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "versitygw"})
	proxy.Transport, proxy.ErrorLog = &http.Transport{DialContext: dial}, log.New(io.Discard, "", 0)
	return serveS3(t, l, &S3{store: proxy, dir: filepath.Join(root, bucket)})
}

// NewFakeS3 is like NewS3, but the server is always gofakes3, which accepts any signature and region.
func NewFakeS3(t testing.TB, l net.Listener) *S3 {
	t.Helper()
	backend := s3mem.New()
	require.NoError(t, backend.CreateBucket(bucket))
	return serveS3(t, l, &S3{store: gofakes3.New(backend).Server()})
}

func serveS3(t testing.TB, l net.Listener, s *S3) *S3 {
	if l == nil {
		var err error
		l, err = net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
	}
	s.URL, s.changed = fmt.Sprintf("s3:http://%s/%s/orch", l.Addr(), bucket), make(chan struct{})
	s.Access.Env = map[string]string{restic.AccessKeyID: AccessKeyID, restic.SecretAccessKey: SecretAccessKey}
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

// Put stores an object below the target's URL. Without content, it deletes the object.
func (s *S3) Put(t testing.TB, name, content string) {
	switch file := filepath.Join(s.dir, "orch", name); {
	case s.dir == "": // The server is the fake.
		method := http.MethodPut
		if content == "" {
			method = http.MethodDelete
		}
		request := httptest.NewRequest(method, "/", strings.NewReader(content))
		request.URL.Path = "/" + bucket + "/" + file
		request.Header.Set("Content-Length", fmt.Sprint(len(content)))
		s.store.ServeHTTP(httptest.NewRecorder(), request)
	case content == "":
		require.NoError(t, os.Remove(file))
	default:
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
	}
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
	if !s.fault.affects(r) {
		return Healthy, nil
	}
	return s.fault, s.changed
}

func (f Fault) affects(r *http.Request) bool {
	isData := strings.Contains(r.URL.Path, "/data/")
	isWrite := r.Method == http.MethodPut
	switch f {
	case Healthy:
		return false
	case Full:
		return isWrite
	case FullOfData:
		return isWrite && isData
	case HangingData:
		return isData
	case Archived:
		return isData && !isWrite
	case Throttled:
		return strings.Contains(r.URL.Path, "/index/")
	}
	return true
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
	case fault == Throttled:
		refuse(w, r, http.StatusServiceUnavailable, "SlowDown", "Please reduce your request rate.")
	case fault == Archived:
		refuse(w, r, http.StatusForbidden, "InvalidObjectState",
			"The operation is not valid for the object's storage class")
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
