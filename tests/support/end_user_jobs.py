# SPDX-License-Identifier: Apache-2.0
"""Jobs that are open to end users, and tokens for those users from PyJWT.

Every row and entity of Bob contains SECRET, which no response to Ann may have.
"""

import time

from tests.support.identity_provider import AUDIENCE, ISSUER, Key, key_set
from tests.support.server import until

SECRET = "only-for-bob"
KEY = Key("EdDSA", "k1")
KEYS = key_set(KEY)
AUTH = f"""jwt = {{ issuer = "{ISSUER}", audience = "{AUDIENCE}", keys = {{ file = "jwks.json" }},
  jobs = {{ "notes", "split" }} }}"""
MINE = 'allow = "users", params = { me = "text" }, claims = { me = "sub" }'

NOTES = f"""job "notes" {{ edition = 5 }}
local notes = table "notes" [[ id text primary key, owner text, body text, version integer ]]
local note = entity "note" {{}}
note:command "write" {{ create = true, path = "/notes", allow = "users",
  params = {{ owner = "text", body = "text" }}, claims = {{ owner = "sub" }},
  decide = function(c, s, ctx)
    assert(c.body ~= "fail", "{SECRET}")
    ctx:event("Written", {{ owner = c.owner, body = c.body, user = ctx.user }})
  end }}
note:command "claim" {{ create = true, path = "/claims/:id", allow = "users",
  claims = {{ id = "sub" }},
  decide = function(c, s, ctx) ctx:event("Written", {{ owner = "nobody", body = "" }}) end }}
note:command "moderate" {{ path = "/notes/:id/moderate", decide = function(c, s, ctx) end }}
note:events()
  :into(notes, {{ id = "id", version = "version", owner = "data.owner", body = "data.body" }})

query "mine" {{ {MINE}, path = "/mine", page = "id",
  sql = "select id, body from notes where owner = :me" }}
query "of" {{ {MINE}, path = "/of/:me", sql = "select id, body from notes where owner = :me" }}
query "first" {{ {MINE}, one = true, etag = "version",
  sql = "select body, version from notes where owner = :me order by id limit 1" }}
query "count" {{ allow = "users", one = true, sql = "select count(*) as n from notes" }}
query "roles" {{ allow = "users", params = {{ roles = "text?", level = "integer = 0" }},
  claims = {{ roles = "https://app.example/roles", level = "level" }},
  sql = "select value as role, :level as level from json_each(:roles)" }}
query "role" {{ allow = "users", one = true, etag = "version",
  params = {{ role = "text = customer", roles = "text?" }},
  claims = {{ role = "role?", roles = "realm_access.roles?" }},
  sql = [[ select :role as role, count(*) as n, 1 as version
    from json_each(:roles) where value = 'agent' ]] }}
note:command "role" {{ create = true, path = "/roles", allow = "users",
  params = {{ role = "text = customer", roles = "json?" }},
  claims = {{ role = "role?", roles = "realm_access.roles?" }},
  decide = function(c, s, ctx) ctx:reject("seen", c.role .. " " .. (c.roles or {{ "-" }})[1]) end }}
query "broken" {{ allow = "users", sql = "select json_extract('{{}}', body) as x from notes" }}
query "everything" {{ path = "/everything", sql = "select * from notes" }}
"""
SPLIT = f"""job "split" {{ version = 1, shards = "by key" }}
from "rows" {{ key = "owner" }} :into(table "t" [[ id integer primary key, owner text, body text ]])
query "keyed" {{ {MINE}, shard = "me", sql = "select body from t where owner = :me order by id" }}
query "merged" {{ {MINE}, sql = "select * from t",
  merge = "select body from rows where owner = :me order by id" }}
query "first" {{ allow = "users", sql = "select id from t",
  merge = "select id from rows order by id limit 1" }}
query "role" {{ allow = "users", params = {{ role = "text?" }}, claims = {{ role = "role?" }},
  sql = "select distinct :role as role from t",
  merge = "select role, :role as merged from rows" }}
query "everything" {{ sql = "select * from t", merge = "select * from rows" }}
"""
# A job with `allow` that auth.jwt.jobs does not list.
UNLISTED = """job "unlisted" { version = 1 }
local thing = entity "thing" {}
thing:command "make" { create = true, allow = "users", decide = function(c, s, ctx) end }
query "one" { allow = "users", path = "/unlisted", sql = "select 1 as n" }
"""
JOBS = {"notes.lua": NOTES, "split.lua": SPLIT, "unlisted.lua": UNLISTED}
OPTIONS = ("--topic", "rows=4", "--shards", "split=2")
OWNERS = ("ann", "bob", "cy", "di")


def user(sub, seconds=3600, **claims):
    """Returns the header with which an end user logs in."""
    token = KEY.token(sub=sub, exp=int(time.time()) + seconds, **claims)
    return {"Authorization": f"Bearer {token}"}


def body_of(owner, i):
    return f"{SECRET if owner == 'bob' else owner}-{i}"


def fill(server):
    """Gives each owner two notes and two rows, and waits until the queries have them."""
    for owner in OWNERS:
        for i in (1, 2):
            note = {"id": f"{owner}-{i}", "owner": owner, "body": body_of(owner, i)}
            sent = server.request("POST", "/notes?wait=60000", note)
            assert sent.status == 200, sent.body
    rows = [{"id": 10 * n + i, "owner": owner, "body": body_of(owner, i)}
            for n, owner in enumerate(OWNERS) for i in (1, 2)]
    records = [{"key": row["owner"], "value": row} for row in rows]
    sent = server.request("POST", "/v1/topics/rows/records", {"records": records})
    assert sent.status == 200, sent.body
    until("the shards have the rows",
          lambda: server.request("GET", "/q/split/everything").body.count('"id"') == len(rows))


def bodies(response):
    assert response.status == 200, response.body
    return [row["body"] for row in response.json]
