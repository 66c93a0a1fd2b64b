-- Settings of the service; see `man leat.lua`. The server listens on loopback ports 9092 and 8080,
-- and on 8081 for the schema registry, which `listen = { registry = false }` turns off.
-- To accept clients from other machines, with TLS and logins: leat docs quickstart.
-- After editing this file: systemctl restart leat. After editing jobs/: systemctl reload leat.
return {
  jobs = { "jobs/*.lua" },
}
