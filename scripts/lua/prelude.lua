-- SPDX-License-Identifier: Apache-2.0
--
-- The job language as an embedded DSL. Runs once in each new Lua state, before the job file. Each
-- operator or declaration validates its arguments and records itself in `plan`: plain tables that
-- C reads after the file has run (host/reader.c). Nothing here runs per record.
--
-- Handles (streams, windows, aggregates, tables) are empty tables, whose state is in `data`.
-- Looking up a method on a handle records the current line, because Lua attributes a whole chain of
-- calls to the line of the first.
--
-- Messages begin with FILE:LINE. Operators and options that are reserved for later versions are
-- rejected by name.
local host, words = ...

local file, line_now = host.file, host.line
local data = {}
local plan = {
  nodes = {}, tables = {}, views = {}, queries = {}, tests = {}, table_by_name = {}, ignored = {},
}
local loading = true

local function fail(line, text, ...)
  if select("#", ...) > 0 then text = string.format(text, ...) end
  error(string.format("%s:%d: %s", file, line, text), 0)
end

-- The sandbox's `pairs` refuses keys that have no fixed order. This one names the job's line.
local sandbox_pairs = pairs
local function pairs(t)
  local ok, step, state, first = pcall(sandbox_pairs, t)
  if ok then return step, state, first end
  if type(t) ~= "table" then error(step, 0) end
  fail(line_now(), "a table in a declaration has a key that is neither a string nor an integer")
end

local function at_load(word)
  if not loading then
    error(word .. " declares something and cannot be used inside a function", 2)
  end
  return line_now()
end

local function later(line, what)
  fail(line, "%s is not supported by this version", what)
end

local function keys(t)
  local list = {}
  for k in pairs(t) do list[#list + 1] = k end
  return list
end

-- Options under their names in Kafka Streams, Flink and Spark: in lower case, without "_".
local foreign_options = { allowedlateness = "grace", graceperiod = "grace", idleness = "idle",
  outoforderness = "disorder", watermark = "disorder" }

-- Returns a hint with the option that was probably meant, or else with all options.
local function option_hint(name, allowed)
  local ours = foreign_options[tostring(name):lower():gsub("_", "")]
  if allowed[ours] then return " (did you mean '" .. ours .. "'?)" end
  local like, offered = host.suggest(tostring(name), keys(allowed)), {}
  for option, want in pairs(allowed) do
    if want ~= "later" then offered[#offered + 1] = option end
  end
  return like ~= "" and like or "; it has " .. table.concat(offered, ", ")
end

-- Validates the options table `given`. `allowed` maps each name to a type, or "later" if reserved.
local function options(line, word, given, allowed)
  if given == nil then return {} end
  if type(given) ~= "table" then
    fail(line, "%s: options must be a table, not a %s", word, type(given))
  end
  for name, value in pairs(given) do
    local want = allowed[name]
    if want == nil then
      fail(line, "unknown option '%s' of %s%s", tostring(name), word, option_hint(name, allowed))
    elseif want == "later" then
      later(line, string.format("option '%s' of %s", name, word))
    elseif want ~= "any" and type(value) ~= want then
      fail(line, "option '%s' of %s must be a %s, not a %s", name, word, want, type(value))
    end
  end
  return given
end

local function text(line, word, what, s)
  if type(s) ~= "string" or s == "" then
    fail(line, "%s: %s must be a non-empty string", word, what)
  end
  return s
end

local function duration(line, word, s)
  local ms = type(s) == "number" and math.tointeger(s) or type(s) == "string" and host.duration(s)
  if not ms or ms < 0 then
    fail(line, "in %s: '%s' is not a duration; write \"1h30m\", \"500ms\", \"7d\"", word,
        tostring(s))
  end
  return ms
end

-- Applies further arguments as curried calls: from("topic", { ... }) is from "topic" { ... }.
-- A surplus argument is an error.
local function given(line, word, declare, ...)
  for i = 1, select("#", ...) do
    if type(declare) ~= "function" and type(declare) ~= "table" then
      fail(line, "%s takes no further argument", word)
    end
    declare = declare((select(i, ...)))
  end
  return declare
end

local function positive(line, word, n)
  n = math.type(n) and math.tointeger(n)
  if not n or n < 1 then
    fail(line, "in %s: must be a positive integer", word)
  end
  return n
end

-- Notes the first entry of the list t that is not among the n that were read. Whether that is an
-- error depends on the edition, which is chosen later (host/script.c).
local function check_list(line, word, t, n, advice)
  local function note(entry)
    plan.ignored[#plan.ignored + 1] = { line = line, text = string.format(
        "in %s: %s has no effect: %s", word, entry, advice or "a list has no names and no nil") }
  end
  if not pcall(sandbox_pairs, t) then return note "an entry of the list" end
  for k, v in pairs(t) do
    if type(k) == "string" and not (k == "n" and v == n) then -- table.pack sets n
      return note(string.format("the entry '%s'", k))
    elseif type(k) ~= "string" and (k < 1 or k > n) then
      return note(string.format("entry %d", k))
    end
  end
end

-- Converts a string to an expression, a function to a reference, and other values to constants.
-- { "price * ?", factor } is an expression with its bound values, written as a single value.
local expression
function expression(line, word, e, ...)
  local kind = type(e)
  if kind == "table" and e ~= null and not data[e] and type(e[1]) == "string" then
    check_list(line, word, e, math.type(e.n) and e.n or #e,
        word == "by" and 'write a key of several parts as :by("a", "b"), and name a part with :set'
        or 'this table is one expression with its values, as in { "price * ?", factor }')
    return expression(line, word, table.unpack(e, 1, e.n or #e))
  end
  if kind == "string" then
    return { text = e, binds = { n = select("#", ...), ... }, line = line }
  end
  if kind == "function" then return { fn = host.fn(e), line = line } end
  if kind == "number" or kind == "boolean" or e == null then return { const = e, line = line } end
  fail(line, "in %s: an expression must be a string, a function or a constant, not a %s",
      word, kind)
end

-- Returns the field name for a positional expression: the last segment of its path.
local function path_name(e)
  if type(e) ~= "string" then return nil end
  e = e:match "^%s*(.-)%s*$"
  if e:match "^%$[%a_]+$" then return e:sub(2) end
  local path = e:gsub("%[%d+%]", "")
  if not path:match "^[%a_][%w_%.]*$" or path:match "%.%." or path:match "%.$" then return nil end
  return path:match "([%a_][%w_]*)$"
end

-- Converts a table of fields: positional expressions in order, then named fields sorted by name.
local function fields(line, word, t)
  if type(t) ~= "table" then fail(line, "%s expects a table of fields", word) end
  local list, seen = {}, {}
  local function add(name, e)
    if seen[name] then fail(line, "in %s: duplicate field '%s'", word, name) end
    seen[name] = true
    list[#list + 1] = { name = name, expr = expression(line, word, e) }
  end
  for k, e in pairs(t) do
    if type(k) == "string" then
      add(k, e)
    elseif k ~= #list + 1 then
      fail(line, "in %s: the list of fields has a hole", word)
    else
      local name = path_name(e)
      if not name then fail(line, "in %s: field %d needs a name: name = %s", word, k,
                            type(e) == "string" and '"' .. e .. '"' or "...") end
      add(name, e)
    end
  end
  if #list == 0 then fail(line, "%s has no fields", word) end
  return list
end

-- Converts a table of column = expression.
local function columns(line, word, t)
  if type(t) ~= "table" or data[t] then
    fail(line, "%s expects columns by name: {column = expression}", word)
  end
  local list = {}
  for k, e in pairs(t) do
    if type(k) ~= "string" then
      fail(line, "%s expects columns by name: {column = expression}", word)
    end
    list[#list + 1] = { name = k, expr = expression(line, word, e) }
  end
  return list
end

-- ---------------------------------------------------------------- handles

local function handle(kind, d)
  local h = setmetatable({}, kind)
  d.kind, d.handle = kind, h
  data[h] = d
  return h
end

-- Creates the metatable of a kind of handle. `hint`, if given, returns the advice for an unknown
-- method, or nil to suggest a similar name.
local function handle_kind(what, methods, hint)
  local kind = { name = what:match "%a+$", __metatable = false }
  kind.__index = function(h, name)
    local d = data[h]
    if loading then d.line = line_now() end
    local m = methods[name]
    if m then return m end
    if not loading then error(what .. " cannot be used inside a function", 2) end
    fail(d.line, "%s has no method '%s'%s", what, tostring(name),
        hint and hint(tostring(name)) or host.suggest(tostring(name), keys(methods)))
  end
  kind.__call = function(h)
    fail(data[h].line, "multiple arguments need parentheses: :operator({ ... }, { ... })")
  end
  kind.__newindex = function() error(what .. " cannot be assigned to", 2) end
  return kind
end

-- Returns the data of a method's receiver, and its line. `after` has the allowed kinds of handle.
local function this(h, word, after)
  local d = type(h) == "table" and data[h]
  if not d or not d.kind or not after[d.kind.name] then
    fail(line_now(), "write :%s with a colon, after a stream", word)
  end
  at_load(":" .. word)
  return d, d.line
end

local stream, window, aggregate, stored, schema_of

-- Incomplete or unused declarations. The first that remains at the end of the file is an error.
local pending = {}

local function expect_more(line, message)
  local p = { line = line, text = message }
  pending[#pending + 1] = p
  return p
end

-- Adds a node of that operator which reads the inputs, and returns its stream.
local function node(word, line, settings, ...)
  plan.nodes[#plan.nodes + 1] = { word = word, line = line, settings = settings, inputs = { ... } }
  return handle(stream, { node = #plan.nodes, port = "main", line = line })
end

-- Returns the stream of another port of the handle's node.
local function port(h, name, line)
  return handle(stream, { node = data[h].node, port = name, line = line })
end

local function input(d)
  return { node = d.node, port = d.port, window = d.window }
end
