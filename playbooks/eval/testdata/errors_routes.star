# The errors of routes; see errors.star.
route("https://shop.example.com")  ### give the host name alone
route("shop.example.com:8443")  ### without a port
route("10.0.0.1")  ### a host name, not an address
route("shop.*.com")  ### the whole first label
route("a.example.com", path = "shop")  ### path must look like "/shop"
route("a.example.com", tls = "letsencrypt")  ### "acme" or "internal" or "passthrough" or "off" or a cert
route("a.example.com", tls = "off", hsts = "1h")  ### has no HTTPS
route(
    "a.example.com",
    tls = "passthrough",
    path = "/a",  ### path can't apply: with tls = "passthrough"
    strip_path = True,  ### strip_path can't apply: with tls = "passthrough"
    https_only = False,  ### https_only can't apply: with tls = "passthrough"
    hsts = "1h",  ### hsts can't apply: with tls = "passthrough"
    redirect_from = ["b.example.com"],  ### redirect_from can't apply: with tls = "passthrough"
    headers = {"A": "b"},  ### headers can't apply: with tls = "passthrough"
    request_headers = {"A": "b"},  ### request_headers can't apply: with tls = "passthrough"
    auth = secret("users", external = True),  ### auth can't apply: with tls = "passthrough"
    client_ca = secret("ca", external = True),  ### client_ca can't apply: with tls = "passthrough"
    max_body = "1Mi",  ### max_body can't apply: with tls = "passthrough"
    timeout = "1s",  ### timeout can't apply: with tls = "passthrough"
)
route("a.example.com", https_only = False, client_ca = secret("ca", external = True))  ### no client certificate; remove https_only
route("a.example.com", tls = "off", client_ca = secret("ca", external = True))  ### client_ca: the route has no HTTPS
route("a.example.com", client_ca = "ca.pem")  ### client_ca must be a secret
route("a.example.com", compress = "gzip")  ### compress must be True, False or compress
route("a.example.com", tls = "passthrough", compress = True)  ### compress can't apply
route("a.example.com", tls = "passthrough", sticky = True)  ### sticky can't apply
route("a.example.com", tls = "passthrough", task_tls = True)  ### task_tls can't apply
route("*.example.com", task_tls = True)  ### a wildcard route needs the name
route("a.example.com", sticky = True, request_headers = {"cookie": ""})  ### sticky needs its cookie
compress(encodings = ["br"])  ### "zstd" or "gzip"
compress(encodings = [])  ### encodings is empty
compress(types = ["json"])  ### is not a content type
compress(types = ["text/event-stream"])  ### streams are never compressed
sticky(cookie = "a b")  ### not a valid cookie name
sticky(max_age = "0s")  ### at least 1s
task_tls(server_name = "https://web")  ### is not a hostname
task_tls(ca = secret("ca", external = True), insecure = True)  ### would ignore ca
route("a.example.com", mtls = True)  ### client_ca = secret
route("a.example.com", redirect_from = ["a.example.com"])  ### to itself
route("a.example.com", headers = {"Content-Length": 1})  ### part of how messages are transferred
route("a.example.com", headers = {"X-A": "b\n"})  ### one line
route("a.example.com", access_log = "10")  ### True, False or a percentage from 0 to 100, such as "10%"
route("a.example.com", allow = ["10.0.0.1/8"])  ### an address or a network
service("r1", image = "x", routes = [route("a.example.com")])  ### has no target port
service("r2", image = "x", ports = [1, 2], routes = [route("a.example.com")])  ### the service has several ports
service("r3", image = "x", ports = [1], routes = [route("a.example.com", port = "web")])  ### no port named "web"
route("a.test", share_with = ["old/web"])  ### must be the name of a stack or a pattern
route("a.test", take_over = "old/web")  ### take_over must be the name of a stack
