-- Settings of the container; see `man leat.lua`. All three ports need TLS and a login.
return {
  jobs   = { "jobs/*.lua" },
  listen = {
    kafka    = { at = "0.0.0.0:9092", advertise = "localhost" },
    http     = "0.0.0.0:8443",
    registry = "0.0.0.0:8081",
  },
  tls    = { cert = "/var/lib/leat/tls/server.pem", key = "/var/lib/leat/tls/server.key" },
  auth   = true,
}
