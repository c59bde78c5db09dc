# Each error must be reported on the line whose comment has a matching
# `### pattern`; eval_test.go checks that there are no others.
net = network("net", encryptd = False)  ### has no parameter "encryptd".*did you mean "encrypted"
network("sub", subnet = "10.0.0.1/24")  ### CIDR
network("edge", external = True, compose_name = "x")  ### up to the stack that declares
a = service(
    "Web",  ### use 1 to 63 of a-z
    image = "web:1",
    replicas = "3",  ### replicas must be an int, not "3" \(string\)
    network_mode = "host",  ### does not take network_mode: .*network modes
    extra_hosts = {"a": "1.2.3"},  ### "1.2.3": write an IP address
    dns = ["1.1.1.1:53"],  ### write an IP address, without a port
    stop_grace = 10,  ### duration such as "10s", not 10 \(int\).*write "10s"
    env = {"A": ["x"]},  ### env\["A"\] must be a string, not a list
    constraints = ["node.labels.disk = ssd"],  ### expected `key == value`
    stop_signal = "SIGTRM",  ### did you mean "SIGTERM"
    pull = "allways",  ### "missing" or "always" or "never".*did you mean "always"
)
service("b")  ### needs an image, or a command
service("c", "d", image = "x")  ### takes only name by position
service(image = "x")  ### service needs name
service("e", image = "x", mode = "global", replicas = 2)  ### one task on every node
service("f", image = "x", ports = [port(80, mode = "host")], update = rollout(order = "start-first"))  ### port 80 stays taken
service("g", command = ["g"], ports = [80], update = rollout(order = "start-first"))  ### listens on its host's own ports
service("h", command = ["h"], cap_add = ["NET_ADMIN"])  ### cap_add works with runtime "docker" only
service("i", image = "x", shm_size = "64m")  ### size in Ki, Mi.*write "64Mi"
service("j", image = "x", ports = ["80:80"])  ### write port\(TARGET, publish = PORT\)
service("k", image = "x", rollback = rollout(on_failure = "rollback"))  ### never rolled back
service("l1", image = "x", near = "db")  ### near must be a service, not "db" \(string\).*near = web
service("l2", image = "x", near = job("l3", image = "x"))  ### the tasks of a job end
service("l", image = "x", depends_on = [network("x")])  ### must be a dependency
service("m", image = "x", mounts = [mount("v", "/d"), tmpfs("/d")])  ### two things are mounted at /d
port(53, publish = 53, protocol = "udp", proxy_protocol = True)  ### proxy_protocol is for protocol "tcp"
port(70000)  ### from 1 to 65535, not 70000
mount("/host/path", "/d")  ### bind\(path, target\)
bind("relative", "/d")  ### must be absolute
secret("s", value = "x")  ### a playbook must not contain
secret("s")  ### one of generate
service("s", image = "x", workdir = "/" + secret("s", generate = 8).value)  ### workdir can't contain a secret's value
service("s", image = secret("s", generate = 8))  ### image must be a string.*\.value stands for its value in env
config("c", content = "x", file = "y")  ### exactly one of
config("c", content = "x", writable = True, on_change = "file")  ### leave on_change out
config("c", file = "../../etc/passwd")  ### outside the root
config("c", file = "/etc/passwd")  ### absolute paths
file("none.txt")  ### there is no such file
template("bad.tmpl", name = 1)  ### bad.tmpl.*no entry for key "other"
health.http("x", port = 80)  ### must start with "/"
resources(memory = "2Gi", memory_limit = "1Gi")  ### less than memory
rollout(max_failure_ratio = 2)  ### from 0 to 1
done(service("n", image = "x"))  ### done\(\) only applies to jobs
job("o", image = "x", schedule = "61 * * * *")  ### "61" is not a valid minute
param("p", default = network)  ### a param is a string

def within(name):
    return service(name, imge = "x")  ### did you mean "image"

within("q")
[0][1]  ### out of range
