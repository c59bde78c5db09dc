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
	"iter"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
)

// maxS3Response is the most bytes of a response that are read. A list has at most 1,000 names.
const maxS3Response = 4 << 20

const defaultRegion = "us-east-1"

// s3Client sends requests without a body to one bucket, for what restic has no command. It follows no redirects.
type s3Client struct {
	transport              http.RoundTripper
	origin, bucket, region string
	prefix                 string // of the names of the location's objects
	access                 Access
}

// s3Response has the fields of all responses that are used.
type s3Response struct {
	code            int
	XMLName         xml.Name
	Text            string   `xml:",chardata"` // the bucket's location
	ErrorCode       string   `xml:"Code"`
	Message, Region string   // of an error
	Status          string   // of the bucket's versioning
	Keys            []string `xml:"Contents>Key"`
	IsTruncated     bool
	NextPage        string `xml:"NextContinuationToken"`
}

func newS3Client(ctx context.Context, l Location, a Access) *s3Client {
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true,
		TLSHandshakeTimeout: time.Minute, // net/http goes on with a handshake after its request has ended
	}
	if len(a.CA) > 0 {
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(a.CA)
	}
	bucket, prefix, _ := strings.Cut(path.Clean(l.path)[1:]+"/", "/")
	s := &s3Client{
		transport: transport, origin: l.origin, bucket: bucket, prefix: prefix, access: a,
		region: cmp.Or(a.Env[Region], defaultRegion),
	}
	s.findRegion(ctx)
	return s
}

// findRegion adopts the bucket's region. If it can't, later requests fail with the server's reason.
func (s *s3Client) findRegion(ctx context.Context) {
	_, err := s.send(ctx, http.MethodHead, "", nil) // AWS names the bucket's region even if it refuses this
	if err == nil || s.region != defaultRegion {
		return
	}
	// This is how restic asks, so it also works with a server that doesn't name the region when it refuses a request.
	response, err := s.send(ctx, http.MethodGet, "", url.Values{"location": {""}})
	if err == nil {
		s.region = cmp.Or(strings.TrimSpace(response.Text), s.region)
	}
}

// objects yields the names of all objects below a folder, relative to the location. If the list isn't complete, it
// ends with an error.
func (s *s3Client) objects(ctx context.Context, folder string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		token := ""
		for {
			page, err := s.listPage(ctx, s.prefix+folder+"/", token)
			if err != nil {
				yield("", err)
				return
			}
			for _, key := range page.Keys {
				if !yield(strings.TrimPrefix(key, s.prefix), nil) {
					return
				}
			}
			if !page.IsTruncated {
				return
			}
			token = page.NextPage
		}
	}
}

// listPage returns a page of the objects with a prefix. The token of the first page is "".
func (s *s3Client) listPage(ctx context.Context, prefix, token string) (s3Response, error) {
	query := url.Values{"list-type": {"2"}, "prefix": {prefix}}
	if token != "" {
		query.Set("continuation-token", token)
	}
	page, err := s.send(ctx, http.MethodGet, "", query)
	if page.ErrorCode == "NoSuchBucket" {
		return s3Response{}, nil // the only refusal which says that there are no objects
	}
	if page.code == http.StatusForbidden {
		return page, fmt.Errorf("%w; check that the key has the permission s3:ListBucket", err)
	}
	if err != nil {
		return page, err
	}
	// A proxy may respond with a page of its own. Servers differ in the rest of the element's name.
	if !strings.HasPrefix(page.XMLName.Local, "List") {
		return page, fmt.Errorf("the server has sent <%s> instead of the list of %s", page.XMLName.Local, prefix)
	}
	hasNextPage := page.NextPage != "" && page.NextPage != token
	if page.IsTruncated && !hasNextPage {
		return page, fmt.Errorf("the server has only sent a part of the list of %s", prefix)
	}
	return page, nil
}

// send sends a request for an object or, with "", for the bucket. If it is refused for its region, it is repeated.
func (s *s3Client) send(ctx context.Context, method, object string, query url.Values) (s3Response, error) {
	region := s.region
	response, err := s.sendOnce(ctx, method, object, query)
	if err != nil && s.region != region {
		return s.sendOnce(ctx, method, object, query)
	}
	return response, err
}

// address returns the origin and the path of an object or, with "", of the bucket.
func (s *s3Client) address(object string) (origin, name string) {
	// Alibaba's OSS refuses a bucket in the path. restic knows that from IsVirtualHostSupported in minio-go.
	if strings.HasSuffix(strings.TrimSuffix(s.origin, ":443"), ".aliyuncs.com") {
		return strings.Replace(s.origin, "://", "://"+s.bucket+".", 1), path.Join("/", object)
	}
	origin = s.origin
	if origin == "https://s3.amazonaws.com" { // it only serves us-east-1
		origin = "https://s3." + url.PathEscape(s.region) + ".amazonaws.com"
	}
	return origin, path.Join("/", s.bucket, object)
}

// sendOnce adopts the region that the response names.
func (s *s3Client) sendOnce(ctx context.Context, method, object string, query url.Values) (r s3Response, err error) {
	origin, name := s.address(object)
	escaped := strings.NewReplacer("%2F", "/", "+", "%20").Replace(url.QueryEscape(name))
	request, err := http.NewRequestWithContext(ctx, method, origin+escaped, nil)
	if err != nil {
		return r, err
	}
	request.URL.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20")
	s.sign(request, time.Now())
	response, err := s.transport.RoundTrip(request)
	if err != nil {
		return r, err
	}
	defer response.Body.Close()
	err = xml.NewDecoder(io.LimitReader(response.Body, maxS3Response)).Decode(&r)
	r.code = response.StatusCode
	s.region = cmp.Or(response.Header.Get("X-Amz-Bucket-Region"), r.Region, s.region)
	if r.code/100 != 2 {
		return r, fmt.Errorf("%s %s: %s", method, name, cmp.Or(r.Message, response.Status))
	}
	if method != http.MethodGet { // Only the response to a GET has a body to decode.
		return r, nil
	}
	return r, err
}

// Bucket describes the bucket of a location.
type Bucket struct {
	Name                   string
	IsMissing, IsVersioned bool // both are false if the server doesn't tell
}

// BucketOf looks at the bucket of a URL. For other locations than S3, it returns the zero value.
func BucketOf(ctx context.Context, targetURL string, a Access) Bucket {
	l, err := ParseURL(targetURL)
	if err != nil || l.Kind != S3 {
		return Bucket{}
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	s := newS3Client(ctx, l, a)
	response, _ := s.send(ctx, http.MethodGet, "", url.Values{"versioning": {""}})
	return Bucket{s.bucket, response.code == http.StatusNotFound, response.Status == "Enabled"}
}

// sign adds the headers of https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html.
func (s *s3Client) sign(r *http.Request, now time.Time) {
	const algorithm, headers = "AWS4-HMAC-SHA256", "host;x-amz-content-sha256;x-amz-date"
	date, body := now.UTC().Format("20060102T150405Z"), fmt.Sprintf("%x", sha256.Sum256(nil))
	scope := date[:8] + "/" + s.region + "/s3/aws4_request"
	canonical := fmt.Appendf(nil, "%s\n%s\n%s\nhost:%s\nx-amz-content-sha256:%s\nx-amz-date:%s\n\n%s\n%s",
		r.Method, r.URL.EscapedPath(), r.URL.RawQuery, r.Host, body, date, headers, body)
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
