-- SPDX-License-Identifier: Apache-2.0
--
-- The Lua wrappers of the sources and declarations (plan/job_language_declarations.c), and the
-- checks at the end of a job file. The locals of the other files in this directory are in scope.

local declarations = language.declarations

-- Returns an option that the wrapper converts itself, after checking its Lua type.
local function own_option(line, word, o, name, want)
  return options(line, word, { [name] = o[name] }, { [name] = want })[name]
end

-- ---------------------------------------------------------------- sources

-- "debezium" is no format, but an envelope around rows.
local function split_envelope(s)
  if s.format == "debezium" then s.format, s.debezium = "json", true end
  return s
end

local function source_settings(line, word, ...)
  local s, o = settings_of(line, language.words[word], ...)
  if o.idle ~= nil then s.idle = o.idle == false and -1 or duration(line, word, o.idle) end
  return split_envelope(s)
end

-- from "topic" is a stream that can still be given its options.
local source = { __metatable = false }
source.__index = function(h, name) return stream.__index(h, name) end
source.__newindex = function() error("a stream cannot be assigned to", 2) end
source.__call = function(h, o)
  local d = data[h]
  local n = plan.nodes[d.node]
  if d.done then fail(d.line, "from \"%s\" already has options", n.settings.topic) end
  d.done = true
  n.settings = source_settings(d.line, "from", n.settings.topic, o)
  return h
end

-- Reads an application's outbox table as a stream: one record per row, in commit order.
local function from_outbox(o)
  local line = at_load("from.outbox")
  if type(o) ~= "table" then
    fail(line, "from.outbox expects {name = \"shop\", sqlite = \"app.db\", table = \"outbox\"}")
  end
  if o.messages ~= nil then
    if o.table ~= nil or o.after ~= nil then
      fail(line, "in from.outbox: `messages` replaces the table: omit `table` and `after`")
    end
    local given = o
    o = { table = "messages " .. text(line, "in from.outbox", "messages", o.messages),
          after = "keep" }
    for name, v in pairs(given) do o[name] = v end
  end
  local s = source_settings(line, "from.outbox", o)
  s.topic = text(line, "in from.outbox", "name", o.name)
  local payload = settings_of(line, language.words.from, s.topic,
                              { format = o.format, proto = o.proto, message = o.message })
  s.format, s.proto, s.message = payload.format, payload.proto, payload.message
  return node("from", line, split_envelope(s))
end

-- Converts an option of from.table that is defined as a setting of the operator `owner`.
local function shared_option(line, owner, name, o)
  if o[name] == nil then return nil end
  for _, s in ipairs(language.words[owner].settings) do
    if s.name == name then return setting_value(line, language.words["from.table"], s, o[name]) end
  end
end

-- Returns the option `columns` of from.table, sorted so that its order does not affect the job.
local function column_names(line, given)
  if given == nil then return nil end
  local names, seen = {}, {}
  for i, name in pairs(type(given) == "table" and given or {}) do
    if math.type(i) ~= "integer" or type(name) ~= "string" or name == "" then
      names = {}
      break
    end
    if seen[name] then fail(line, "in from.table: `columns` has \"%s\" twice", name) end
    names[#names + 1], seen[name] = text(line, "in from.table", "a column", name), true
  end
  if #names == 0 then
    fail(line, "in from.table: `columns` takes a list of names, as in columns = %s",
        "{ \"id\", \"name\" }")
  end
  table.sort(names)
  return names
end

-- Reads a PostgreSQL table as a changelog (CDC).
local function from_table(o)
  local line = at_load("from.table")
  if type(o) ~= "table" then
    fail(line, "from.table expects {postgres = \"env:SHOP\", table = \"customers\"}")
  end
  local s = source_settings(line, "from.table", o)
  local function option(name)
    if o[name] ~= nil then return text(line, "in from.table", name, o[name]) end
  end
  s.postgres, s.slot, s.captured = option "postgres", option "slot", option "table"
  s.topic, s.changelog = option "name" or s.captured, true
  s.captured_columns = column_names(line, o.columns)
  s.captured_from = shared_option(line, "from", "from", o)
  s.children = shared_option(line, "from.outbox", "children", o)
  return node("from", line, s)
end

local function from(_, topic, ...)
  local line = at_load("from")
  text(line, "from", "the topic", topic)
  local h = node("from", line, { topic = topic })
  local d = data[h]
  data[h] = nil
  h = setmetatable({}, source)
  d.handle, d.kind = h, stream
  data[h] = d
  if select("#", ...) > 1 then fail(line, "from takes a topic and its options") end
  return given(line, "from", h, ...)
end

words.from = setmetatable({}, {
  __metatable = false,
  __call = from,
  __index = function(_, name)
    if name == "outbox" then return from_outbox end
    if name == "table" then return from_table end
    fail(line_now(), "from has no '%s'", tostring(name))
  end,
  __newindex = function() error("from cannot be assigned to", 2) end,
})

function words.every(...)
  local line = at_load("every")
  return node("every", line, (settings_of(line, language.words.every, ...)))
end

-- ---------------------------------------------------------------- tables

local function action(verb, w)
  local takes = {}
  for _, s in ipairs(w.settings) do takes[s.name] = true end
  return function(h, a, b)
    if not loading then
      error("use ctx.db." .. data[h].name .. ":" .. verb .. " inside a function", 2)
    end
    local d, line = this(h, verb, { table = true })
    local word = d.name .. ":" .. verb
    local act = { table = d.name, verb = verb, line = line, key = {}, cells = {} }
    if not takes.key then
      if b ~= nil then fail(line, "%s takes one table of columns", word) end
      act.cells = columns(line, word, a)
    else
      if type(a) == "table" then
        act.key = columns(line, word, a)
      elseif a == nil then
        fail(line, "%s expects a key", word)
      else
        act.key = { { expr = expression(line, word, a) } }
      end
      if takes.columns then act.cells = columns(line, word, b) end
    end
    local x = setmetatable({}, { __metatable = false })
    data[x] = { action = act, line = line,
                pending = expect_more(line, word .. " is an action: use it in a :match") }
    return x
  end
end

for verb, w in pairs(declarations) do
  if w.after.table then methods.table[verb] = action(verb, w) end
end
stored = handle_kind("a table", methods.table)

local function check_table_name(line, word, name)
  if not name:match "^[%a_][%w_]*$" or name:lower():match "^_leat"
      or name:lower():match "^sqlite_" then
    fail(line,
        "%s '%s': a name is letters, digits and _, and does not start with _leat or sqlite_",
        word, name)
  end
  if plan.table_by_name[name] then fail(line, "%s '%s' is declared twice", word, name) end
end

-- Adds a table or a materialized view to the plan, and returns its handle.
local function add_table(t)
  plan.tables[#plan.tables + 1] = t
  plan.table_by_name[t.name] = #plan.tables
  return handle(stored, { name = t.name, line = t.line, index = #plan.tables })
end

-- Converts the option `search`, one column or a list of them, to a list of { name = column }.
local function search_columns(line, word, written)
  if written == nil then return nil end
  local names, list = type(written) == "table" and written or { written }, {}
  for i, name in ipairs(names) do
    list[i] = type(name) == "string" and { name = name } or nil
  end
  local is_list = list[1] ~= nil
  for k in pairs(names) do is_list = is_list and list[k] ~= nil end
  if not is_list then
    fail(line, 'in %s: search must list text columns, as in search = { "title", "body" }', word)
  end
  return list
end

local table_meta = { __metatable = false }
table_meta.__call = function(_, name, ...)
  local line = at_load("table")
  text(line, "table", "the name", name)
  check_table_name(line, "table", name)
  local more = expect_more(line, string.format('table "%s" has no columns: table "%s" [[ ... ]]',
      name, name))
  return given(line, "table", function(body)
    text(line, "table \"" .. name .. "\"", "the column list", body)
    more.done = true
    return add_table { name = name, columns = body, line = line, index = {} }
  end, ...)
end
stored.__call = function(h, written)
  local before = plan.tables[data[h].index]
  local line = before.line
  if before.select then fail(line, "view takes no further argument") end
  local t, o = settings_of(line, declarations.table, before.name, before.columns, written)
  t.line, t.index, t.history = line, before.index, before.history
  t.search = search_columns(line, "table", o.search) or before.search
  t.dropped = before.dropped or before.ttl and not t.ttl and "ttl"
      or before.without_rowid and o.without_rowid == nil and "without_rowid"
      or before.index[1] and o.index and "index" or nil
  if o.history ~= nil then
    local ms = duration(line, "table", o.history)
    t.history = type(o.history) == "number" and ms .. "ms" or o.history
  end
  local indexes, n = own_option(line, "table", o, "index", "table") or {}, 0
  for i, sql in ipairs(indexes) do
    n, t.index[i] = i, { sql = text(line, "index", "each index", sql), line = line }
  end
  check_list(line, "index", indexes, n)
  plan.tables[data[h].index] = t
  return h
end
setmetatable(words.table, table_meta)

function words.view(name, ...)
  local line = at_load("view")
  text(line, "view", "the name", name)
  return given(line, "view", function(sql)
    local v = settings_of(line, declarations.view, name, text(line, "view", "the select", sql))
    v.line = line
    plan.views[#plan.views + 1] = v
    return handle(view_kind, { name = name, line = line, view = v })
  end, ...)
end

-- Converts an option that is a list of strings to a list of { [field] = string }.
local function string_list(line, option, field, written)
  local list = {}
  for i, s in ipairs(written or {}) do
    list[i] = { [field] = text(line, "in view", "each element of " .. option, s) }
    list[i].line = option == "index" and line or nil
  end
  for k in pairs(written or {}) do
    if not list[k] then fail(line, "in view: %s must be a list of strings", option) end
  end
  return list
end

-- Takes the options of a view. A materialized view moves from plan.views to plan.tables.
view_kind.__call = function(h, written)
  local v = data[h].view
  local line = v.line
  if data[h].has_options then fail(line, "view takes no further argument") end
  data[h].has_options = true
  local _, o = settings_of(line, declarations.view, v.name, v.sql, written)
  if not own_option(line, "view", o, "materialized", "boolean") then
    for _, name in ipairs { "key", "index", "full_scan", "search" } do
      if o[name] ~= nil then fail(line, "view %s: %s needs materialized = true", v.name, name) end
    end
    return h
  end
  check_table_name(line, "view", v.name)
  for i = #plan.views, 1, -1 do
    if plan.views[i] == v then table.remove(plan.views, i) end
  end
  local key = type(o.key) == "string" and { o.key } or own_option(line, "view", o, "key", "table")
  return add_table {
    name = v.name, columns = "", select = v.sql, line = line,
    key = string_list(line, "key", "name", key),
    index = string_list(line, "index", "sql", own_option(line, "view", o, "index", "table")),
    full_scan = own_option(line, "view", o, "full_scan", "boolean"),
    search = search_columns(line, "view", o.search),
  }
end

local param_types = { text = true, integer = true, number = true, real = true, bool = true,
    time = true, json = true, any = true }

local function query_param(line, name, spec)
  text(line, "query", "a parameter's type", spec)
  local kind, optional, default = spec:match "^%s*([%a]+[%d%(%),]*)(%??)%s*=?%s*(.-)%s*$"
  if not kind or not (param_types[kind] or kind == "time(6)" or kind:match "^decimal") then
    fail(line, "in query: parameter %s: \"%s\" is not a type", name, spec)
  end
  local p = { name = name, type = kind, nullable = optional == "?", line = line }
  if default ~= "" then
    if kind == "text" or kind:match "^time" then
      p.fallback = default:match "^'(.*)'$" or default
    elseif kind == "bool" then
      p.fallback = default == "true"
    else
      p.fallback = tonumber(default)
      if p.fallback == nil then
        fail(line, "in query: parameter %s: %s is not a valid %s", name, default, kind)
      end
    end
  end
  return p
end

local function json_columns(line, names)
  local list = {}
  for i, name in pairs(names or {}) do
    if i ~= #list + 1 or type(name) ~= "string" or not name:match "^[^,]+$" then
      fail(line, 'in query: json is a list of column names without commas, as in { "lines" }')
    end
    list[i] = { name = name }
  end
  return list
end

-- Checks the options `allow` and `claims`. `known` lists the parameters, and `optional` is the set
-- of those that may be absent. Returns the claims, or nil if there are none.
local function user_claims(line, word, o, known, optional)
  if o.allow ~= nil and o.allow ~= "users" then
    fail(line, 'in %s: allow can only be "users", not "%s". To admit one role, write ' ..
        'allow = "users", claims = { role = "role" }, and test the parameter role in %s', word,
        o.allow, word == "query" and "the SQL" or "decide")
  end
  local is_known, claims = {}, nil
  for _, name in ipairs(known) do is_known[name] = true end
  for name, claim in pairs(o.claims or {}) do
    if type(name) ~= "string" or type(claim) ~= "string" or claim:match "^%??$" then
      fail(line, 'in %s: claims names a claim for each parameter, as in { me = "sub" }', word)
    elseif not is_known[name] then
      fail(line, "in %s: claims fills %s, which is not declared in params%s", word, name,
          host.suggest(name, known))
    elseif not o.allow then
      fail(line, 'in %s: claims apply only to end users, so add allow = "users"', word)
    elseif claim:match "%?$" and not optional[name] then
      fail(line, 'in %s: the claim "%s" may be missing, but the parameter %s is required: %s', word,
          claim, name, word == "command" and name == "id" and 'remove the "?"'
              or 'give it a default, or a type such as "text?"')
    end
    claims = claims or {}
    claims[name] = claim
  end
  return claims
end

function words.query(name, ...)
  local line = at_load("query")
  text(line, "query", "the name", name)
  return given(line, "query", function(o)
    local q = settings_of(line, declarations.query, name, o)
    for _, other in ipairs(plan.queries) do
      if other.name == name then
        fail(line, "query \"%s\" is already declared on line %d", name, other.line)
      end
    end
    if q.etag and not q.one then
      fail(line, "in query: etag is the column of a single row, so it needs one = true")
    end
    if o.rows ~= nil and o.rows ~= "all" then
      fail(line, 'in query: rows can only be "all"; for a number of rows, write `limit` in sql')
    end
    q.rows = o.rows ~= nil
    q.json = json_columns(line, own_option(line, "query", o, "json", "table"))
    q.params, q.line = {}, line
    for k, spec in pairs(own_option(line, "query", o, "params", "table") or {}) do
      q.params[#q.params + 1] = query_param(line, tostring(k), spec)
    end
    local optional = {}
    for _, p in ipairs(q.params) do
      optional[p.name] = p.nullable or p.fallback ~= nil
      -- A json parameter would quote the claim's JSON as one string, which matches no role.
      if p.type == "json" and (o.claims or {})[p.name] then
        fail(line, 'in query: a claim fills %s, so declare it as "text", not "json": a list ' ..
            "then arrives as JSON, for json_each(:%s)", p.name, p.name)
      end
    end
    q.claims = user_claims(line, "query", o, keys(o.params or {}), optional)
    plan.queries[#plan.queries + 1] = q
  end, ...)
end

-- ---------------------------------------------------------------- schemas

local shape = handle_kind("a schema", {})
local schemas = {}
-- A schema that names another shares its table, but C writes out every repeat, at each use. So each
-- type knows its size and depth when written out. A size counts fields, and long names as several.
local SIZE_MAX, DEPTH_MAX, NAME_BYTES_PER_SIZE = 250000, 100, 64
local size_used = 0

-- Converts "text?", { "text" }, { name = "text" } or a schema to what C reads: { kind = "text" },
-- { element = ... } or { fields = { { name = ..., type = ... } } }.
local function field_type(line, path, t, depth, of_entity)
  if depth > 30 then fail(line, "in schema: %s is nested too deeply", path) end
  if type(t) == "string" then
    local wrong = host.type(t)
    if wrong and of_entity and not t:match "^decimal" then
      wrong = wrong .. "; binary data has the type bytes"
    elseif not of_entity and t:match "^bytes%??$" then
      wrong = "only an entity's events and params can declare bytes; write \"text\" for base64"
    end
    if wrong then fail(line, "in schema: %s: %s", path, wrong) end
    return { kind = t, size = 0, depth = 0 }
  elseif type(t) == "table" and data[t] and data[t].kind == shape then
    return data[t].type
  elseif type(t) ~= "table" or data[t] then
    fail(line, "in schema: %s: a type is a string such as \"number\", { \"text\" } for a list, "
        .. "{ name = \"text\" } for an object, or another schema", path)
  elseif t[1] ~= nil then
    for k in pairs(t) do
      if k ~= 1 then fail(line, "in schema: %s: a list has one type: { \"text\" }", path) end
    end
    local element = field_type(line, path .. "[]", t[1], depth + 1, of_entity)
    return { element = element, size = element.size + 1, depth = element.depth + 1 }
  end
  local list, size, deepest = {}, 0, 0
  for name, x in pairs(t) do
    if type(name) ~= "string" or name == "" then
      fail(line, "in schema: %s: fields need names: { name = \"text\" }", path)
    end
    local inner = field_type(line, path .. "." .. name, x, depth + 1, of_entity)
    list[#list + 1] = { name = name, type = inner }
    size = size + 1 + #name // NAME_BYTES_PER_SIZE + inner.size
    if inner.depth > deepest then deepest = inner.depth end
  end
  if #list == 0 then fail(line, "in schema: %s has no fields", path) end
  return { fields = list, size = size, depth = deepest + 1 }
end

function words.schema(name, ...)
  local line = at_load("schema")
  text(line, "schema", "the name", name)
  if schemas[name] then fail(line, "schema '%s' is declared twice", name) end
  schemas[name] = true
  local more = expect_more(line,
      string.format('schema "%s" has no fields: schema "%s" { field = "text" }', name, name))
  return given(line, "schema", function(fields)
    if type(fields) ~= "table" or data[fields] or fields[1] ~= nil then
      fail(line, 'schema "%s" expects its fields by name: { field = "text" }', name)
    end
    more.done = true
    local t = field_type(line, name, fields, 0)
    if t.depth > DEPTH_MAX then
      fail(line, 'schema "%s" is nested more than %d levels deep: use "json" for the inner levels',
          name, DEPTH_MAX)
    elseif t.size > SIZE_MAX then
      fail(line, 'schema "%s" has %d fields with the schemas that it names, and the limit is %d: '
          .. 'use "json" for parts that the job does not read', name, t.size, SIZE_MAX)
    end
    t.name = "schema " .. name
    return handle(shape, { type = t, line = line })
  end, ...)
end

function schema_of(line, word, s)
  if s == nil then return nil end
  if type(s) == "string" then return { subject = text(line, "in " .. word, "the subject", s) } end
  if type(s) ~= "table" or not data[s] or data[s].kind ~= shape then
    fail(line, "in %s: a schema is a subject, or the result of schema \"name\" { ... }", word)
  end
  size_used = size_used + data[s].type.size
  if size_used > SIZE_MAX then
    fail(line, 'in %s: the schemas of all sources and outputs have more than %d fields together: '
        .. 'use "json" for parts that the job does not read', word, SIZE_MAX)
  end
  return data[s].type
end

-- ---------------------------------------------------------------- the job

-- A part is a nested options table, such as `errors`. In a part, a duration of false means the
-- default.
lua_types.part = "table"
function convert.part(line, _, s, written)
  local o = {}
  for name, v in pairs(written) do o[name] = v end
  for _, row in ipairs(s.part.settings) do
    if row.kind == "duration" then o[row.name] = o[row.name] or nil end
  end
  return (settings_of(line, s.part, o))
end

local function complete_errors(line, errors, o)
  errors.line = line
  errors.dead = own_option(line, "errors", o, "dead", "string")
  if own_option(line, "errors", o, "retry", "table") then
    errors.retry = {}
    for i, s in ipairs(o.retry) do errors.retry[i] = { wait = duration(line, "errors", s) } end
    check_list(line, "errors", o.retry, #errors.retry)
  end
end

function words.job(name, ...)
  local line = at_load("job")
  if plan.job then
    fail(line, "the file already declares job \"%s\" (line %d)", plan.job.name, plan.job.line)
  end
  text(line, "job", "the name", name)
  if not name:match "^[a-z0-9_-][a-z0-9._-]*$" or #name > 100 then
    fail(line, "job \"%s\": a name is a-z, 0-9, '.', '_' and '-', and does not start with a dot",
        name)
  end
  plan.job = { name = name, line = line, settings = { name = name } }
  return given(line, "job", function(written)
    local s, o = settings_of(line, declarations.job, name, written)
    for _, number in ipairs { "version", "edition" } do
      if own_option(line, "job", o, number, "number") then
        s[number] = positive(line, "job: " .. number, o[number])
        if s[number] > 0x7fffffff then fail(line, "job: %s is too large", number) end
      end
    end
    if s.errors then complete_errors(line, s.errors, o.errors) end
    for k, v in pairs(s) do plan.job.settings[k] = v end
  end, ...)
end

function words.param(name, default)
  local line = at_load("param")
  text(line, "param", "the name", name)
  local given = host.param(name)
  if given == nil then
    if default == nil then
      fail(line, "parameter '%s' has no default: give it with -p %s=...", name, name)
    end
    return default
  end
  if type(default) == "number" then
    local n = tonumber(given)
    if n == nil then fail(line, "parameter '%s' must be a number, not '%s'", name, given) end
    return n
  elseif type(default) == "boolean" then
    if given ~= "true" and given ~= "false" then
      fail(line, "parameter '%s' must be true or false, not '%s'", name, given)
    end
    return given == "true"
  end
  return given
end

function words.test(name, f)
  local line = at_load("test")
  text(line, "test", "the name", name)
  if type(f) ~= "function" then fail(line, "test \"%s\" expects a function(t)", name) end
  plan.tests[#plan.tests + 1] = { name = name, fn = f, line = line }
end

-- ---------------------------------------------------------------- the end of the file

-- Resolves forward references: late() may precede its window's aggregate, and :name may follow it.
local function resolve(n)
  n.name = n.name or n.window and n.window.name
  for _, i in ipairs(n.inputs) do
    if i.window then
      if not i.window.aggregate_node then
        fail(n.line, ":late() needs an :aggregate on its window")
      end
      i.node = i.window.aggregate_node
    end
  end
end

-- Checks a test file, whose job is declared in another file.
local function finish_tests(job)
  local declared = plan.job or plan.nodes[1] or plan.tables[1] or plan.views[1] or plan.queries[1]
  if declared then
    fail(declared.line, "a test file can contain only tests: its job is %s", job)
  end
  if #plan.tests == 0 then fail(1, 'the file has no test: test("name", function(t) ... end)') end
  return plan
end

-- Finishes the plan. If the file `returned` a table, it probably holds server settings.
function host.finish(returned, tests_of)
  loading = false
  if tests_of then return finish_tests(tests_of) end
  if not plan.job then
    local settings = type(returned) == "table" and "; settings are read from files named leat.lua"
    fail(1, "no job is declared: job \"name\" { edition = 5 }%s", settings or "")
  end
  for _, p in ipairs(pending) do
    if not p.done then fail(p.line, "%s", p.text) end
  end
  for _, n in ipairs(plan.nodes) do resolve(n) end
  if #plan.nodes == 0 then fail(plan.job.line, "the job has no source: add from \"topic\"") end
  return plan
end
