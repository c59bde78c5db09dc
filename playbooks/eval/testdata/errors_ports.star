# Ports that keep the addresses of their clients.
port(80, publish = 80, protocol = "http", keep_client_address = True)  ### keep_client_address is for protocols
port(80, mode = "host", keep_client_address = True)  ### keep_client_address is for mode "ingress"
service("n", command = ["x"], runtime = "process", ports = [port(80, keep_client_address = True)])  ### of its own
