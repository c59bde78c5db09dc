"""A blog whose next version can't start, with its data on the node that is going to be lost."""

tag = param("tag", default = "5.1", doc = "Version of the blog; only the default works.")

app = service(
    "app",
    image = "acme/blog:" + tag,
    pull = "never",
    command = [] if tag == "5.1" else ["fail", "cannot read config.json"],
    mounts = [mount(volume("uploads", backup = False), "/uploads")],
    ports = [8888],
    routes = [route("blog.test", tls = "internal")],
    constraints = ["node.labels.doomed == yes"],
    stop_grace = "1s",
    drain = "0s",
    update = rollout(monitor = "0s" if tag == "5.1" else "1m"),
)

stack("blog", services = [app])
