-- Settings of the service; `man leat.lua` lists them. It listens on loopback, at 9092 and 8080,
-- and at 8081 for the schema registry, which `listen = { registry = false }` turns off.
-- After a change here: systemctl restart leat. After one in jobs/: systemctl reload leat.
return {
  jobs = { "jobs/*.lua" },
}
