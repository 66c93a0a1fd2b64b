-- Tests a job with an index on lower(). All its calls are SQLite's own, so that they agree with the
-- index and with each other.
job "users" { version = 1, edition = 4 }

from "users"
  :into(table "users" [[ id integer primary key, name text ]] { index = { "LOWER (name)" } })
query "find" {
  params = { name = "text" },
  sql = "select id, lower(name) as name from users where lower(name) = lower(:name)",
}

test("both sides of a comparison change only the letters a to z", function(t)
  t:send("users", { id = 1, name = "ÉMILE" })
  t:query("find", { name = "Émile" }, { { id = 1, name = "Émile" } })
end)
