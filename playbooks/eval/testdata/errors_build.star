# Errors of build(), as in errors.star.
build()  ### exactly one of context, image and command
build(image = "app", target = "prod")  ### need a context
build("/srv/app")  ### context must be a path relative to the playbook file
build("https://example.com/app.git")  ### must be a folder, not the URL
build(".", platforms = ["windows/amd64"])  ### platforms\[0\] must be a platform of Linux
build(".", args = {"A": secret("a", from_env = "A")})  ### can't contain a secret.*--mount=type=secret
build(".", args = {"A": task.slot})  ### only a running task has
build(".", secrets = {"a": "hunter2"})  ### secrets\["a"\] must be a secret
build(".", secrets = [secret("a", generate = 8)])  ### needs from_env or from_file
