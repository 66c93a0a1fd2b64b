-- SPDX-License-Identifier: Apache-2.0
--
-- The wrapper of :postgres, which becomes a node after a stream, and an entry of plan.mirrors after
-- a table, a view, or the :into of an aggregate, whose generated table has no handle.

plan.mirrors = {}

local function refuse_options(line, s, what, ...)
  for _, name in ipairs { ... } do
    if s[name] ~= nil then fail(line, "in postgres: %s takes no option %s", what, name) end
  end
end

local function add_mirror(s, source)
  s.source, s.table = source, s.table or source
  plan.mirrors[#plan.mirrors + 1] = s
end

function wrappers.postgres(w, d, line, ...)
  local s = settings_of(line, w, ...)
  local upstream = d.kind == stream and plan.nodes[d.node]
  local source = d.kind == stored and d.name
      or upstream and upstream.word == "into" and upstream.settings.name
  s.line = line
  if source then
    refuse_options(line, s, "the mirror of a table", "operation_column", "key_column", "columns",
                   "key", "every")
    return add_mirror(s, source)
  end
  refuse_options(line, s, "a stream, which is appended,", "key", "every")
  if not s.table or not s.columns then
    fail(line, "in postgres: a stream needs table and columns, as in %s", w.example)
  end
  return node("postgres", line, s, input(d))
end

local view_kind = handle_kind("a view", {
  postgres = function(h, ...)
    local d, line = this(h, "postgres", { view = true })
    local s = settings_of(line, language.words.postgres, ...)
    refuse_options(line, s, "the mirror of a view", "operation_column", "key_column", "columns")
    if not s.key then
      fail(line, "in postgres: a view needs the columns that identify a row, as in key = \"id\"")
    end
    s.line, s.of_view = line, true
    add_mirror(s, d.name)
  end,
}, function(name)
  if name == "changes" or name == "changelog" then
    return ': add { materialized = true, key = "..." } to the view'
  end
  return host.suggest(name, { "postgres" })
end)
