package restic

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The expected header is what botocore's S3SigV4Auth gives the same request.
func TestS3Signature(t *testing.T) {
	r, err := http.NewRequest(http.MethodDelete, "https://s3.test:9000/backups/a%20b%2Bc/config", nil)
	require.NoError(t, err)
	access := Access{Env: map[string]string{AccessKeyID: "id", SecretAccessKey: "secret"}}
	(&s3Client{region: "eu-north-1", access: access}).sign(r, time.Date(2026, 12, 28, 9, 23, 27, 0, time.UTC))
	require.Equal(t, "AWS4-HMAC-SHA256 Credential=id/20261228/eu-north-1/s3/aws4_request, "+
		"SignedHeaders=host;x-amz-content-sha256;x-amz-date, "+
		"Signature=e8fa8c141788917399e546d0f99ab496cf6587ef9352aa92b0675755fa4ad6d0", r.Header.Get("Authorization"))
}

func TestS3Address(t *testing.T) {
	for server, want := range map[string]string{
		"http://s3.test:9000":                "http://s3.test:9000/backups/a/config",
		"https://s3.amazonaws.com":           "https://s3.eu-west-1.amazonaws.com/backups/a/config",
		"https://oss-eu-west-1.aliyuncs.com": "https://backups.oss-eu-west-1.aliyuncs.com/a/config",
	} {
		s := s3Client{origin: server, bucket: "backups", region: "eu-west-1"}
		origin, name := s.address("a/config")
		require.Equal(t, want, origin+name)
	}
}

// The response is the one that processBucketLocationResponse in minio-go reads.
func TestS3RegionFromTheLocationOfTheBucket(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("location") {
			fmt.Fprint(w, "<LocationConstraint>north</LocationConstraint>")
		} else {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer server.Close()
	l, err := ParseURL("s3:" + server.URL + "/backups")
	require.NoError(t, err)
	require.Equal(t, "north", newS3Client(t.Context(), l, Access{}).region)
}
