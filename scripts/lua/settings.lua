-- SPDX-License-Identifier: Apache-2.0
--
-- Validates an operator's arguments against its settings table (plan/operator_setting.h), and
-- converts them to the form that host/read_settings.c copies. The files of this directory are
-- compiled as one chunk, so they share their locals (scripts/CMakeLists.txt).

local language = host.language

-- The Lua type that a setting of each kind must have. Other kinds have their own checks.
local lua_types = {
  fn = "function", integer = "number", number = "number", flag = "boolean", choice = "string",
  text = "string", value = "table", aggregates = "table",
}

-- Converters by kind. Each gets the line, the operator's name, the setting and the given value.
local convert = {}

function convert.expr(line, word, _, ...) return expression(line, word, ...) end
function convert.fields(line, word, _, t) return fields(line, word, t) end
function convert.columns(line, word, _, t) return columns(line, word, t) end
function convert.schema(line, word, _, s) return schema_of(line, word, s) end
function convert.text(line, word, s, v) return text(line, "in " .. word, s.name, v) end
function convert.fn(_, _, _, f) return host.fn(f) end
function convert.number(_, _, _, v) return v end
convert.flag, convert.value = convert.number, convert.number

function convert.exprs(line, word, s, first, ...)
  local all, n = { first, ... }, select("#", ...) + 1
  if type(first) == "table" and not s.spread then
    all, n = first, #first
    check_list(line, word, all, n)
  end
  local list = {}
  for i = 1, n do list[i] = { expr = expression(line, word, all[i]) } end
  if n == 0 then fail(line, "in %s: %s has no expressions", word, s.name) end
  return list
end

function convert.duration(line, word, s, v)
  local ms = duration(line, word, v)
  if s.positive and ms < 1 then
    fail(line, "in %s: %s must be greater than zero", word, s.name)
  end
  return ms
end

function convert.integer(line, word, s, v)
  if s.positive then return positive(line, word .. ": " .. s.name, v) end
  if math.type(v) ~= "integer" then fail(line, "in %s: %s must be an integer", word, s.name) end
  return v
end

function convert.choice(line, word, s, v)
  for _, choice in ipairs(s.choices) do
    if v == choice then return v end
  end
  fail(line, 'in %s: %s is "%s" or "%s", not "%s"%s', word, s.name,
      table.concat(s.choices, '", "', 1, #s.choices - 1), s.choices[#s.choices], v,
      host.suggest(v, s.choices))
end

function convert.aggregates(line, word, _, t)
  local list = {}
  for name, a in pairs(t) do
    local x = type(a) == "table" and data[a]
    if type(name) ~= "string" or not x or not x.aggregate then
      fail(line, "in %s: write name = count(), name = avg \"field\", ...", word)
    end
    list[#list + 1] = { name = name, kind = x.aggregate, settings = x.settings }
  end
  if #list == 0 then fail(line, ":%s has nothing to compute", word) end
  return list
end

-- Returns the operator's example on one line, for a message.
local function example_of(w)
  return (w.example:gsub("\n.*\n", " ... "))
end

-- Converts one setting. Returns nil if it was not given, or if the operator's wrapper converts it.
local function setting_value(line, w, s, v, ...)
  if v == nil then v = s.unwritten end
  if v == nil and s.needed then
    fail(line, "in %s: %s is missing, as in %s", w.name, s.name, example_of(w))
  end
  if v == nil or not s.kind then return nil end
  local want = lua_types[s.kind]
  if want and type(v) ~= want then
    fail(line, "in %s: %s must be a %s, not a %s, as in %s", w.name, s.name, want, type(v),
        example_of(w))
  end
  return convert[s.kind](line, w.name, s, v, ...)
end

-- Returns the options table among the arguments, and rejects any arguments after it.
local function options_among(line, w, ...)
  local n, allowed = 0, nil
  for _, s in ipairs(w.settings) do
    if s.spread then return {} end
    if s.argument then
      n = n + 1
    else
      allowed = allowed or {}
      allowed[s.name] = s.later and "later" or lua_types[s.kind] or "any"
    end
  end
  if allowed then n = n + 1 end
  for i = n + 1, select("#", ...) do
    if select(i, ...) ~= nil then
      fail(line, "%s%s takes %d argument%s, not %d", w.after and not w.after.file and ":" or "",
          w.name, n, n == 1 and "" or "s", select("#", ...))
    end
  end
  return allowed and options(line, w.name, (select(n, ...)), allowed) or {}
end

-- Converts the arguments of a call of operator w. Returns its settings by name, and its unconverted
-- options.
local function settings_of(line, w, ...)
  local o, settings, at = options_among(line, w, ...), {}, 1
  for _, s in ipairs(w.settings) do
    if s.spread then
      settings[s.name] = setting_value(line, w, s, select(at, ...))
    elseif s.argument then
      settings[s.name] = setting_value(line, w, s, (select(at, ...)))
      at = at + 1
    else
      settings[s.name] = setting_value(line, w, s, o[s.name])
    end
  end
  return settings, o
end
