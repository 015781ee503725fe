import type { RedisSettings } from "../guest/databases/redis/database.ts";
import { checkedString, invalid } from "../values.ts";
import type { DatabaseHost, DatabaseKind, DatabaseOptions } from "./hosts.ts";

/** The options of `redis`. */
export interface RedisOptions extends DatabaseOptions {
  /** A crash loses all since the last snapshot, as a stock server does (`snapshots`, the default), up to a second (`everysec`), nothing (`always`), or everything (`none`). */
  readonly persistence?: "always" | "everysec" | "snapshots" | "none";
  /** The password of the user `default`. Default: none. */
  readonly password?: string;
}

/** A Redis server on port 6379, as a value in `hosts`. */
export function redis(options: RedisOptions = {}): DatabaseHost {
  return { builtIn: "redis", options };
}

export const redisKind: DatabaseKind = {
  keys: ["persistence", "password"],
  parse(option, { persistence = "snapshots", password }) {
    if (
      persistence !== "always" &&
      persistence !== "everysec" &&
      persistence !== "snapshots" &&
      persistence !== "none"
    )
      throw invalid(`${option}.persistence`, '"always", "everysec", "snapshots" or "none"', persistence);
    const settings: RedisSettings = {
      persistence,
      password: password === undefined ? undefined : checkedString(`${option}.password`, password),
    };
    return { settings };
  },
};
