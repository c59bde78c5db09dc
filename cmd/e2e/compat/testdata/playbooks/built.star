stack("built", services = [
    service("app", image = build(command = ["sh", "image.sh"], platforms = ["amd64"]), replicas = 0),
])
