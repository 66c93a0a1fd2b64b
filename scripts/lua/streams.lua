-- SPDX-License-Identifier: Apache-2.0
--
-- The methods of streams, windows, aggregates and tables: one for each operator of the language.
--
-- Most operators need no code here: their settings table describes their arguments, and they become
-- one node that reads the upstream. An operator that takes or returns other handles, or derives
-- settings from its arguments, has a wrapper. A wrapper gets the operator's definition, the data of
-- the receiver's handle, the line and the arguments of the call.

local wrappers = {}

local function default_wrapper(w, d, line, ...)
  return node(w.name, line, settings_of(line, w, ...), input(d))
end

function wrappers.explode(w, d, line, list, ...)
  local s = settings_of(line, w, list, ...)
  s.element = s.element or path_name(list)
  if s.element == nil then
    fail(line, "in explode: the element needs a name: :explode(list, \"name\")")
  end
  return node("explode", line, s, input(d))
end

-- Each condition becomes a node, which reads the records that the previous one did not match.
function wrappers.split(_, d, line, ...)
  local from, streams = input(d), {}
  local n = select("#", ...)
  if n == 0 then fail(line, ":split expects at least one expression") end
  for i = 1, n do
    local e = select(i, ...)
    streams[i] = node("split", line, { condition = expression(line, "split", e) }, from)
    from = { node = data[streams[i]].node, port = "rest" }
  end
  streams[n + 1] = port(streams[n], "rest", line)
  return table.unpack(streams)
end

function wrappers.merge(_, d, line, ...)
  local inputs = { input(d) }
  for i = 1, select("#", ...) do
    local other = select(i, ...)
    local x = type(other) == "table" and data[other]
    if not x or x.kind ~= stream then fail(line, ":merge expects streams: a:merge(b, c)") end
    inputs[#inputs + 1] = input(x)
  end
  if #inputs == 1 then fail(line, ":merge expects another stream: a:merge(b)") end
  return node("merge", line, {}, table.unpack(inputs))
end

function wrappers.process(w, d, line, ...)
  local s, o = settings_of(line, w, ...)
  if o.ordered ~= nil and type(o.ordered) ~= "boolean" then
    fail(line, "in process: ordered must be true or false, not a %s", type(o.ordered))
  end
  if o.ordered then d = data[node("sort", line, {}, input(d))] end
  return node("process", line, s, input(d))
end

function wrappers.changes(w, d, line, ...)
  local s = settings_of(line, w, ...)
  if d.kind == aggregate then
    return node("changes", line, s, { node = d.node, port = "changes" })
  end
  s.table = d.name
  return node("changes", line, s)
end

-- All readers of a table share one node, so that they settle each row together.
function wrappers.changelog(w, d, line, ...)
  local s = settings_of(line, w, ...)
  s.table = d.name
  d.changelog = d.changelog or node("changelog", line, s)
  return d.changelog
end

function wrappers.into(w, d, line, target, ...)
  local s = settings_of(line, w, target, ...)
  local x = type(target) == "table" and data[target]
  s.name = x and x.kind == stored and x.name or text(line, ":into", "the table", target)
  s.table = s.name
  if s.columns and #s.columns == 0 then fail(line, "in into: no columns") end
  if d.kind ~= aggregate and not plan.table_by_name[s.name] then
    local like = host.suggest(s.name, keys(plan.table_by_name))
    if like == "" then
      like = string.format(': declare it above, table "%s" [[ id text primary key, ... ]]', s.name)
    end
    fail(line, "unknown table '%s'%s", s.name, like)
  end
  return node("into", line, s, input(d))
end

-- Each ":name" that is a segment of the path or a value of its query becomes an expression.
function wrappers.http(w, d, line, ...)
  local s = settings_of(line, w, ...)
  local names, path, query = {}, (s.path or ""):match "^([^?#]*)%??([^#]*)"
  for name in path:gmatch "/:([^/]*)" do names[#names + 1] = name end
  for pair in query:gmatch "[^&]+" do names[#names + 1] = pair:match "^[^=]*=:(.*)" end
  for _, name in ipairs(names) do
    if not name:match "^%$?[%a_][%w_%.]*$" then
      fail(line, 'in http: ":%s" is not a path parameter: a whole segment must name a field, as '
          .. 'in "/orders/:id", "/:customer.id" or "/:$key"', name)
    end
    s.parameters = s.parameters or {}
    s.parameters[#s.parameters + 1] = { expr = expression(line, "http", name) }
  end
  return node("http", line, s, input(d))
end

-- A window's name is copied to its aggregates when the file ends.
function wrappers.name(w, d, line, name, ...)
  settings_of(line, w, name, ...)
  local named = d.kind == window and d or plan.nodes[d.node]
  if not named then fail(line, ":late() has no state to name: name its window") end
  if named.word == "entity" then fail(line, ":events() has the name of its entity") end
  named.name = text(line, ":name", "the name", name)
  if name:match "^entity:" then fail(line, ":name: names that begin with entity: are reserved") end
  return d.handle
end

-- ---------------------------------------------------------------- joins

-- Parses a signed duration such as "-1m", for the interval of a join.
local function signed_duration(line, s)
  if type(s) == "number" then return math.tointeger(s) or duration(line, "join", s) end
  if type(s) == "string" and s:sub(1, 1) == "-" then return -duration(line, "join", s:sub(2)) end
  return duration(line, "join", s)
end

local function join_stream(line, d, other, s, o)
  if o.on ~= nil or o.at ~= nil or o.wait ~= nil then
    fail(line, "in join: two streams join on their key: on, at and wait are for tables")
  end
  if type(o.within) ~= "table" or #o.within ~= 2 then
    fail(line, "in join: within = {\"-1m\", \"30m\"} is missing: right time - left time")
  end
  check_list(line, "join", o.within, 2)
  s.with = "stream"
  s.lo, s.hi = signed_duration(line, o.within[1]), signed_duration(line, o.within[2])
  return node("join", line, s, input(d), input(other))
end

local function join_table(line, d, other, s, o)
  if o.within ~= nil or o.grace ~= nil then
    fail(line, "in join: within and grace are for two streams; a table joins by on")
  end
  s.with, s.table = s.at and "as-of" or "table", other.name
  local on = o.on == nil and "$key" or o.on
  if type(on) == "table" then
    s.on = columns(line, "join", on)
  else
    s.on = { { expr = expression(line, "join", on) } }
  end
  return node("join", line, s, input(d))
end

function wrappers.join(w, d, line, other, ...)
  local x = type(other) == "table" and data[other]
  if not x or (x.kind ~= stream and x.kind ~= stored) then
    fail(line, ":join expects a stream or a table, and options")
  end
  local join = x.kind == stored and join_table or join_stream
  return join(line, d, x, settings_of(line, w, other, ...))
end

-- ---------------------------------------------------------------- match

local function match_case(line, type_name, action)
  local c = { type = type_name ~= "_" and type_name or nil, line = line, actions = {} }
  local function add(a)
    local d = type(a) == "table" and data[a]
    if not d or not d.action then
      fail(line,
          "in match: %s: expected an action (orders:put {...}), a list of them or a function",
          type_name)
    end
    d.pending.done = true
    c.actions[#c.actions + 1] = d.action
  end
  if type(action) == "function" then
    c.run = host.fn(action)
  elseif type(action) == "table" and not data[action] then
    for _, a in ipairs(action) do add(a) end
    check_list(line, "match", action, #c.actions)
  else
    add(action)
  end
  return c
end

function wrappers.match(_, d, line, e, ...)
  local from, on = input(d), expression(line, "match", e)
  local more = expect_more(line, ":match has no cases: :match \"type\" { Name = ... }")
  return given(line, ":match", setmetatable({}, {
    __metatable = false,
    __index = function()
      fail(line, ":match \"type\" needs its cases: :match \"type\" { Name = ... }")
    end,
    __call = function(_, cases)
      at_load(":match")
      if type(cases) ~= "table" then fail(line, ":match expects a table of cases") end
      local n = { on = on, cases = {} }
      local unnamed = "in match: cases are named by the string they match; for a boolean or a "
          .. 'number, write :match "text(paid)" { ["true"] = ... }'
      if not pcall(sandbox_pairs, cases) then fail(line, unnamed) end
      for name, action in pairs(cases) do
        if type(name) ~= "string" then fail(line, unnamed) end
        n.cases[#n.cases + 1] = match_case(line, name, action)
      end
      if #n.cases == 0 then fail(line, ":match has no cases") end
      more.done = true
      return node("match", line, n, from)
    end,
  }), ...)
end

-- ---------------------------------------------------------------- windows and aggregates

function wrappers.window(w, d, line, ...)
  local settings = complete_window(line, settings_of(line, w, ...))
  return handle(window, { from = input(d), settings = settings, line = line })
end

function wrappers.aggregate(w, d, line, ...)
  local s = settings_of(line, w, ...)
  local windowed = d.kind == window
  local h = node("aggregate", line, s, windowed and d.from or input(d))
  if windowed then
    s.window, plan.nodes[data[h].node].window = d.settings, d
    d.aggregate_node = d.aggregate_node or data[h].node
    if s.window.kind == "last" then return h end -- a sliding window yields a stream
  end
  return handle(aggregate, { node = data[h].node, port = "main", line = line, windowed = windowed })
end

function wrappers.late(w, d, line, ...)
  settings_of(line, w, ...)
  return handle(stream, { window = d, port = "late", line = line })
end

function wrappers.final(w, d, line, ...)
  settings_of(line, w, ...)
  if not d.windowed then fail(line, ":final() needs an aggregate with a window") end
  return handle(stream, { node = d.node, port = "final", line = line })
end

for name, f in pairs(language.aggregates) do
  words[name] = function(...)
    local line = at_load(name)
    local x = setmetatable({}, { __metatable = false })
    data[x] = { aggregate = name, settings = settings_of(line, f, ...), line = line }
    return x
  end
end

-- ---------------------------------------------------------------- the methods

local methods = { stream = {}, window = {}, aggregate = {}, table = {}, entity = {} }

function methods.stream.changes(h)
  local _, line = this(h, "changes", { stream = true })
  fail(line, "a stream is append-only: :changes() is for tables and aggregates")
end

function methods.stream.changelog(h)
  local _, line = this(h, "changelog", { stream = true })
  fail(line, ":changelog() is for tables and materialized views: write the stream :into(t), and "
       .. "read t:changelog()")
end

function methods.aggregate.changelog(h)
  local _, line = this(h, "changelog", { aggregate = true })
  fail(line, ":changelog() is for tables and materialized views: write the aggregate "
       .. ":into \"name\", and read the changelog() of a materialized view over it")
end

local function not_after_aggregate(name)
  return function(h)
    local _, line = this(h, name, { aggregate = true })
    fail(line,
        "an aggregate is a table, which changes: write :into \"name\" to see it, or :final():%s "
        .. "for closed windows", name)
  end
end

for name, w in pairs(language.words) do
  local function method(h, ...)
    local d, line = this(h, name, w.after)
    assert(wrappers[name] or not w.no_node, "an operator without a node needs a wrapper")
    return (wrappers[name] or default_wrapper)(w, d, line, ...)
  end
  if w.after.stream then methods.aggregate[name] = not_after_aggregate(name) end
  for place, list in pairs(methods) do
    if w.after[place] then list[name] = method end
  end
end

-- For each operator, its names in Kafka Streams, Flink and Spark: in lower case, without "_".
local foreign_names = {
  aggregate = "agg avg count fold max maxby min minby reduce sum",
  by = "groupby groupbykey keyby selectkey",
  changes = "tochangelogstream tostream",
  dedupe = "deduplicate distinct dropduplicates",
  final = "suppress",
  flatmap = "flatmap flatmapvalues",
  into = "totable",
  join = "intervaljoin leftjoin outerjoin",
  late = "sideoutputlatedata",
  map = "mapvalues",
  merge = "union unionall",
  name = "uid",
  process = "processvalues transform transformvalues",
  select = "project",
  set = "addcolumns withcolumn",
  split = "branch",
  to = "addsink sink sinkto",
  where = "filter filternot",
  window = "timewindow windowall windowedby",
}

-- Returns a function that names the operator meant by a foreign name, if `available` has it.
local function foreign_hint(available)
  return function(name)
    local wanted = " " .. name:lower():gsub("_", "") .. " "
    for operator, names in pairs(foreign_names) do
      if available[operator] and (" " .. names .. " "):find(wanted, 1, true) then
        return " (did you mean '" .. operator .. "'?)"
      end
    end
    if available == methods.window and methods.stream[name] then
      return ": write :aggregate { ... } after :window"
    end
  end
end

stream = handle_kind("a stream", methods.stream, foreign_hint(methods.stream))
window = handle_kind("a window", methods.window, foreign_hint(methods.window))
aggregate = handle_kind("an aggregate", methods.aggregate, foreign_hint(methods.aggregate))
