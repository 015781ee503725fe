/** Runs scripts. js-redis-server ignores `redis.setresp`, so the replies of RESP3 are converted here. */
import type { Context, Core, Executor, Lua, LuaHost, LuaModule, Reply } from "./library-types.ts";
import { correctScript } from "./lua-prologue.ts";

/** @param random in [0, 1). */
export function createLua(core: Core, module: LuaModule, random: () => number): Lua {
  /** That of the script that is running. */
  let protocol = 2;
  /** To its latest call. Undefined if the call was rejected before it ran. */
  let reply: Reply | undefined;
  const converting =
    (call: LuaHost["redisCall"]): LuaHost["redisCall"] =>
    (args) => {
      reply = undefined;
      const inResp2 = call(args);
      return protocol === 3 && reply !== undefined ? inResp3(reply) : inResp2;
    };
  const runtime = new core.RedisLuaRuntime({
    create: (host) =>
      module.create({
        ...host,
        redisCall: converting(host.redisCall),
        redisPcall: converting(host.redisPcall),
        onSetResp: (version) => {
          protocol = version;
        },
      }),
  });
  return {
    eval(script, keys, args, context, options) {
      protocol = 2;
      const executor: Executor = Object.create(context.executor);
      executor.executePlanSync = (...call) => {
        const result = context.executor.executePlanSync(...call);
        reply = result.value;
        return result;
      };
      const observed: Context = Object.create(context, { executor: { value: executor } });
      return runtime.eval(correctScript(script, random), keys, args, observed, options);
    },
  };
}

/** In the form that lua-redis-wasm takes. Source: Redis's Lua API reference, "RESP3 to Lua type conversion". */
function inResp3(reply: Reply): unknown {
  const bytes = (value: unknown): Buffer => Buffer.from(`${value}`);
  if ("items" in reply) {
    const items = Array.from(reply.items, inResp3);
    return reply.kind === "set" ? { set: items } : items;
  }
  if ("entries" in reply) {
    const pairs = Array.from(reply.entries, (pair) => Array.from(pair, inResp3));
    return reply.kind === "flat-pairs" ? pairs : { map: pairs };
  }
  if (reply.kind === "error") return { err: bytes(reply.message), code: reply.code && bytes(reply.code) };
  if (!("value" in reply)) return null;
  if (reply.kind === "simple-string") return { ok: bytes(reply.value) };
  if (reply.kind === "double") return { double: reply.value };
  if (reply.kind === "big-number") return { big_number: bytes(reply.value) };
  if (reply.kind === "verbatim") return { verbatim_string: { format: bytes("txt"), string: reply.value } };
  return reply.value;
}
