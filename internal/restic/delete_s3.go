package restic

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
)

// deleteOnS3 deletes the objects that pruning leaves in a repository without snapshots.
func (r Repository) deleteOnS3(ctx context.Context, l Location) error {
	var names []string
	for _, dir := range []string{"index", "keys"} {
		out, _, err := r.output(ctx, "list", dir)
		if err != nil {
			return err
		}
		for id := range strings.FieldsSeq(string(out)) {
			if isID(id) {
				names = append(names, dir+"/"+id)
			}
		}
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	if len(r.Access.CA) > 0 {
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(r.Access.CA)
	}
	s := s3Client{transport, l.origin, cmp.Or(r.Access.Env[Region], "us-east-1"), r.Access}
	bucket, _, _ := strings.Cut(l.path[1:], "/")
	s.send(ctx, http.MethodHead, "/"+bucket) // AWS names the bucket's region even if it refuses this
	for _, name := range append(names, "config") {
		region, object := s.region, path.Join(l.path, name)
		err := s.send(ctx, http.MethodDelete, object)
		if err != nil && s.region != region {
			err = s.send(ctx, http.MethodDelete, object)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// s3Client sends requests that have no body and no query. It follows no redirects.
type s3Client struct {
	transport      http.RoundTripper
	origin, region string
	access         Access
}

// send sends a request for /BUCKET/KEY, and adopts the region that the response names.
func (s *s3Client) send(ctx context.Context, method, object string) error {
	origin := s.origin
	if origin == "https://s3.amazonaws.com" { // it only serves us-east-1
		origin = "https://s3." + url.PathEscape(s.region) + ".amazonaws.com"
	}
	escaped := strings.NewReplacer("%2F", "/", "+", "%20").Replace(url.QueryEscape(object))
	request, err := http.NewRequestWithContext(ctx, method, origin+escaped, nil)
	if err != nil {
		return err
	}
	s.sign(request, time.Now())
	response, err := s.transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var refusal struct{ Message, Region string }
	xml.NewDecoder(io.LimitReader(response.Body, 64<<10)).Decode(&refusal) // most responses have no body
	s.region = cmp.Or(response.Header.Get("X-Amz-Bucket-Region"), refusal.Region, s.region)
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("%s %s: %s", method, object, cmp.Or(refusal.Message, response.Status))
	}
	return nil
}

// sign adds the headers of https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html.
func (s *s3Client) sign(r *http.Request, now time.Time) {
	const algorithm, headers = "AWS4-HMAC-SHA256", "host;x-amz-content-sha256;x-amz-date"
	date, body := now.UTC().Format("20060102T150405Z"), fmt.Sprintf("%x", sha256.Sum256(nil))
	scope := date[:8] + "/" + s.region + "/s3/aws4_request"
	canonical := fmt.Appendf(nil, "%s\n%s\n\nhost:%s\nx-amz-content-sha256:%s\nx-amz-date:%s\n\n%s\n%s",
		r.Method, r.URL.EscapedPath(), r.Host, body, date, headers, body)
	text := fmt.Sprintf("%s\n%s\n%s\n%x", algorithm, date, scope, sha256.Sum256(canonical))
	sum := []byte("AWS4" + s.access.Env[SecretAccessKey])
	for _, part := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(part))
		sum = mac.Sum(nil)
	}
	r.Header.Set("X-Amz-Date", date)
	r.Header.Set("X-Amz-Content-Sha256", body)
	r.Header.Set("Authorization", fmt.Sprintf("%s Credential=%s/%s, SignedHeaders=%s, Signature=%x",
		algorithm, s.access.Env[AccessKeyID], scope, headers, sum))
}
