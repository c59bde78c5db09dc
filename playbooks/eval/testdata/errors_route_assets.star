route("a.test", assets = "assets/")  ### assets must be a path such as "/assets/"
route("a.test", assets = "/assets/*")  ### assets must be a path such as "/assets/"
route("a.test", path = "/shop", strip_path = True, assets = "/assets/")  ### such as "/shop/assets/"
route("a.test", path = "/shop", assets = "/shopping/")  ### is outside the route's path
route("a.test", tls = "passthrough", assets = "/assets/")  ### only the tasks see the requests
stack("s", services = [service("web", image = "x", ports = [80], routes = [
    route("a.test", assets = "assets/"),  ### assets must be a path such as "/assets/"
])])
