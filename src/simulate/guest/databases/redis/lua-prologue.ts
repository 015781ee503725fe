/**
 * The Lua engine would round the numbers in `redis.call` to 14 digits, and limit `%d` to 32 bits. The scores of
 * BullMQ's delayed jobs have 16 digits, and a time in milliseconds has 41 bits. Its `os.clock` is the real one.
 * It also lacks the members of `redis` that concern replication, debugging and ACLs, and in RESP3 it returns false
 * for a null reply.
 */
const prologue = `local redis, string, os = redis, string, {clock = function() return 0 end} do
  local sprintf = string.format
  local function wide(template, ...)
    local args, i = {...}, 0
    template = string.gsub(template, "%%([-+ #.%d]*)(.)", function(flags, kind)
      if kind ~= "%" then i = i + 1 end
      if (kind == "d" or kind == "i") and math.abs(tonumber(args[i]) or 0) >= 2^31 then
        args[i] = math.modf(args[i])
        return "%" .. flags:match("[^.]*") .. ".0f"
      end
    end)
    return sprintf(template, unpack(args, 1, select("#", ...)))
  end
  string = setmetatable({format = wide}, {__index = string})
  local function format(number)
    if number % 1 == 0 and math.abs(number) < 2^62 then return sprintf("%.0f", number) end
    for digits = 15, 17 do
      local text = sprintf("%." .. digits .. "g", number)
      if digits == 17 or tonumber(text) == number then return text end
    end
  end
  local setresp, protocol = redis.setresp, 2
  local function withNils(reply)
    if type(reply) ~= "table" then return reply or nil end
    for key, value in pairs(reply) do reply[key] = withNils(value) end
    return reply
  end
  local function exact(call)
    return function(...)
      local args, count = {...}, select("#", ...)
      for i = 1, count do if type(args[i]) == "number" then args[i] = format(args[i]) end end
      if protocol == 3 then return withNils(call(unpack(args, 1, count))) end
      return call(unpack(args, 1, count))
    end
  end
  redis = setmetatable({
    call = exact(redis.call), pcall = exact(redis.pcall),
    setresp = function(version) setresp(version) protocol = tonumber(version) end,
    replicate_commands = function() return true end,
    acl_check_cmd = function() return true end,
    set_repl = function() end, debug = function() end, breakpoint = function() return false end,
    REPL_NONE = 0, REPL_AOF = 1, REPL_REPLICA = 2, REPL_SLAVE = 2, REPL_ALL = 3,
    REDIS_VERSION = "8.0.0", REDIS_VERSION_NUM = 524288,
  }, {__index = redis})
end; `.replace(/\s+/g, " ");

/** The lines keep their numbers. A first line of flags becomes a comment. @param random in [0, 1). */
export function correctScript(script: Buffer, random: () => number): Buffer {
  const text = script.toString("latin1").replace(/^#!/, "--");
  const seeding = text.includes("random") ? `math.randomseed(${Math.floor(random() * 2 ** 31)}); ` : "";
  return Buffer.from(prologue + seeding + text, "latin1");
}
