# The errors of references to other stacks; see errors.star.
network("infra/net")  ### "infra/net" belongs to another stack: add external = True
network("infra/net", external = True, subnet = "10.1.0.0/24")  ### subnet is up to the stack that declares
external("postgres")  ### must be STACK/SERVICE, such as "infra/postgres"
external("infra/db").url(5432, scheme = "1")  ### scheme must be a word
service("a0", image = "x", depends_on = [external("infra/db")])  ### must be started.*not an external.*write ready\(external\("infra/db"\)\)
ready("infra/postgres")  ### must be a service or job.*write external\("infra/postgres"\)
