-- SPDX-License-Identifier: Apache-2.0
--
-- The Lua wrappers of `entity`, :command and :events(). The first entity adds the nodes that all
-- entities of the job share (plan/entities/plan_entities.h).

do
  local entity_kind = handle_kind("an entity", methods.entity)
  local declared, commands, events = {}, nil, nil

  local function named(h, name)
    plan.nodes[data[h].node].name = name
    return h
  end

  local function add_shared_nodes(line)
    if not plan.job then
      fail(line, "an entity's topics are named after the job: write job \"name\" {} above it")
    end
    local job = plan.job.name
    local function own_source(name)
      local settings = { topic = job .. "." .. name, ahead = math.maxinteger }
      return named(node("from", line, settings), "entity:" .. name)
    end
    local requests = own_source "commands"
    events, commands = own_source "events", {}
    local decided = node("command", line,
        { commands_topic = job .. ".commands", events_topic = job .. ".events",
          commands = commands }, input(data[requests]))
    node("to", line, { topic = job .. ".events" }, input(data[decided]))
  end

  local function check_name(line, word, name)
    if not text(line, word, "the name", name):match "^[%a_][%w_-]*$" or #name > 100 then
      fail(line, "%s \"%s\": a name has up to 100 letters, digits, '_' and '-'", word, name)
    end
  end

  -- Returns the object type with these fields. `what` is their option, and `name` their owner.
  local function object_type(line, word, what, name, fields)
    local t = field_type(line, name, fields, 0, true)
    if t.depth > DEPTH_MAX then
      fail(line, "in %s: %s are nested more than %d levels deep", word, what, DEPTH_MAX)
    end
    return schema_of(line, word, handle(shape, { type = t, line = line }))
  end

  local function events_type(line, name, kinds)
    local ok = type(kinds) == "table" and not data[kinds] and #keys(kinds) > 0
    for kind, fields in pairs(ok and kinds or {}) do
      ok = ok and type(kind) == "string" and type(fields) == "table"
          and (data[fields] ~= nil or fields[1] == nil)
    end
    if not ok then
      fail(line, 'in entity: events are given by name: { Booked = { amount = "decimal(12,2)" } }')
    end
    return object_type(line, "entity", "events", name, kinds)
  end

  local PERSONAL_BYTES_MAX = 8192 -- each erasing event has the list in a header

  -- Returns the paths as a sorted JSON array, or nil if there are none.
  local function personal_paths(line, paths)
    local example = 'as in personal = { "email", "address.street" }'
    if type(paths) ~= "table" or data[paths] or #keys(paths) ~= #paths then
      fail(line, "in entity: personal is a list of fields of the events' data, %s", example)
    end
    local sorted = {}
    for i = 1, #paths do
      local path = text(line, "in entity", "a personal field", paths[i])
      local dotted = "." .. path .. "."
      if path == "id" then
        fail(line, "in entity: id cannot be personal, because it is the key of the events and " ..
            "stays: use a generated id, and keep the personal value in another field")
      elseif path:find '[%c"\\%[%]*,]' or dotted:find "%.[%. ]" or dotted:find " %."
          or not utf8.len(path) then
        fail(line, "in entity: personal field \"%s\" must be names with dots between them, %s. " ..
            "A path continues in each element of a list", path, example)
      end
      sorted[i] = path
    end
    table.sort(sorted)
    local json = '["' .. table.concat(sorted, '","') .. '"]'
    if #json > PERSONAL_BYTES_MAX then
      fail(line, "in entity: personal has more than %d bytes: name the objects that have the " ..
          "fields", PERSONAL_BYTES_MAX)
    end
    return #sorted > 0 and json or nil
  end

  function words.entity(name, ...)
    local line = at_load("entity")
    check_name(line, "entity", name)
    if declared[name] then
      fail(line, "entity \"%s\" is already declared on line %d", name, declared[name])
    end
    declared[name] = line
    local more = expect_more(line,
        string.format('entity "%s" needs its options: { evolve = function(s, e) ... end }', name))
    return given(line, "entity", function(o)
      local s = settings_of(line, language.words.entity, name, o)
      if o.state ~= nil and o.evolve == nil then
        fail(line, "entity \"%s\" has a state, so it needs evolve = function(s, e) ... end", name)
      end
      if o.events ~= nil then s.events = events_type(line, name, o.events) end
      if o.personal ~= nil then s.personal = personal_paths(line, o.personal) end
      more.done = true
      if not commands then add_shared_nodes(line) end
      local h = named(node("entity", line, s, input(data[events])), "entity[" .. name .. "]")
      return handle(entity_kind, { name = name, node = data[h].node, line = line })
    end, ...)
  end

  -- Converts the text of a default. The plan then checks the value against its type.
  local function default_value(kind, written)
    if kind:match "^bool" and (written == "true" or written == "false") then
      return written == "true"
    end
    local is_string = kind:match "^text" or kind:match "^bytes" or kind:match "^decimal"
    return written:match "^'(.*)'$" or not is_string and tonumber(written) or written
  end

  -- Splits parameters such as "integer = 5". Returns the types, and the defaults or nil.
  local function split_defaults(line, params)
    local types, defaults = {}, nil
    for name, spec in pairs(params) do
      local kind, written = (type(spec) == "string" and spec or ""):match "^(.-)%s*=%s*(.-)%s*$"
      types[name] = kind or spec
      if kind then
        if name == "id" or kind:match "^json" or kind:match "^any" then
          fail(line, "in command: parameter %s cannot have a default: remove it", name)
        end
        defaults = defaults or {}
        defaults[name] = default_value(kind, written)
      end
    end
    return types, defaults
  end

  -- Returns the type of the parameters and their defaults, each nil if there are none.
  local function params_type(line, name, params)
    if params == nil or data[params] then return schema_of(line, "command", params) end
    if #keys(params) == 0 then return nil end
    if params[1] ~= nil then
      fail(line, 'in command: params are given by name: { amount = "integer" }')
    end
    local types, defaults = split_defaults(line, params)
    local t = object_type(line, "command", "params", name, types)
    t.name = "the parameters of " .. name
    return t, defaults
  end

  local function check_path(line, c)
    local known, seen = { id = true }, {}
    for _, field in ipairs(c.params and c.params.fields or {}) do known[field.name] = true end
    if not c.path:match "^/[%w_%.~:/-]+$" or c.path:match "//" or c.path:match "/$" then
      fail(line, 'in command: path "%s" must look like "/accounts/:id/close"', c.path)
    end
    for name in c.path:gmatch "/:([^/]*)" do
      if not known[name] or seen[name] then
        fail(line, "in command: :%s in the path is %s", name,
            seen[name] and "there twice" or "neither id nor a parameter")
      end
      seen[name] = true
    end
  end

  local function add_command(w, d, line, name, written)
    local _, o = settings_of(line, w, name, written)
    options(line, "command", o,
        { decide = "function", params = "table", create = "boolean", path = "string",
          allow = "string", claims = "table" })
    local params, defaults = params_type(line, name, o.params)
    local c = { name = name, entity = d.name, path = o.path, create = o.create, line = line,
                params = params, defaults = defaults, decide = host.fn(o.decide) }
    local known, optional = { "id" }, {}
    for _, field in ipairs(params and params.fields or {}) do
      known[#known + 1] = field.name
      optional[field.name] = (field.type.kind or ""):match "%?$"
          or (defaults or {})[field.name] ~= nil
    end
    optional.id = false
    c.allow, c.claims = o.allow, user_claims(line, "command", o, known, optional)
    if c.path then check_path(line, c) end
    for _, other in ipairs(commands) do
      if other.name == name then
        fail(line, "command \"%s\" is already declared on line %d: names are unique in a job",
            name, other.line)
      elseif c.path and other.path
          and c.path:gsub("/:[^/]*", "/:") == other.path:gsub("/:[^/]*", "/:") then
        fail(line, "in command: command \"%s\" on line %d has the same path", other.name,
            other.line)
      end
    end
    commands[#commands + 1] = c
  end

  function wrappers.command(w, d, line, name, ...)
    check_name(line, "command", name)
    local more = expect_more(line, string.format(
        'command "%s" needs its options: { decide = function(c, s, ctx) ... end }', name))
    return given(line, ":command", function(o)
      add_command(w, d, line, name, o)
      more.done = true
    end, ...)
  end

  function wrappers.events(w, d, line, ...)
    settings_of(line, w, ...)
    return handle(stream, { node = d.node, port = "main", line = line })
  end
end
