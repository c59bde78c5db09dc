"""A preview of each pull request, which removes itself.

    orch deploy playbooks/examples/preview.star    # once, by an admin: the wildcard
    orch deploy playbooks/examples/preview.star --set pr=12
    orch plan playbooks/examples/preview.star --set pr=12 -o markdown

All previews use the wildcard's certificate. A public CA issues it only if the cluster can change your DNS records; to
try this without, add --set tls=internal to each command.
"""

pr = param("pr", default = 0, min = 0, doc = "number of the pull request; 0 deploys the wildcard")
domain = param("domain", default = "preview.example.com", doc = "domain whose subdomains all point to the cluster")
tls = param("tls", default = "acme", choices = ["acme", "internal"], doc = "who issues the certificate")
image = param("image", default = "nginx:1.30", doc = "image to preview")

def web(image, routes, mounts = []):
    return service(
        "web",
        image = image,
        ports = [port(80)],
        routes = routes,
        mounts = mounts,
        health = health.http("/", port = 80),
        resources = resources(memory = "64Mi", memory_limit = "64Mi"),
    )

def preview():
    host = "pr-%d.%s" % (pr, domain)

    # The volume goes to the trash with the stack. It is shared so that two versions can run at once.
    uploads = mount(volume("uploads", shared = True), "/uploads")
    stack("shop-pr-%d" % pr, services = [web(image, [route(host, tls = tls)], [uploads])], ttl = "72h")

# This stack stays. It keeps the certificate, and answers for the hostnames that have no preview.
def wildcard():
    stack("previews", services = [web("nginx:1.30", [route("*." + domain, tls = tls, share_with = ["shop-pr-*"])])])

declare = preview if pr else wildcard
declare()
