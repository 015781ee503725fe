import { previousRelease, type Release } from "../../../core/base/releases.ts";
import type { ReaderOf } from "./reader.ts";
import { advisory, hostName, oneOf, type Rule, type RulesOf, wholeNumber } from "./rules.ts";

/** The names that Java's logging libraries use for our levels. */
const javaLevels = new Map([
  ["all", "trace"],
  ["warning", "warn"],
  ["fatal", "error"],
  ["off", "silent"],
]);

/** The logging key of every server. */
export const logRules: RulesOf<Pick<ServiceSettings, "logLevel">> = {
  logLevel: advisory(
    oneOf<string>(["trace", "debug", "info", "warn", "error", "silent"], "info", javaLevels),
  ),
};

/** A misspelling is refused, because the group would switch to a format that cannot be rolled back. */
export const holdVariable = "QUORUMLOG_COMPATIBLE_WITH";

/** Sets a broker's `drainSeconds`, unless its file does. It belongs with the supervisor's time limit for a stop. */
export const drainVariable = "QUORUMLOG_DRAIN_SECONDS";
export const drainSecondsMax = 600;

export const holdRule: Rule<Release | ""> = {
  fallback: "",
  allowed: `${previousRelease.name} (to upgrade from an earlier version, stop all servers)`,
  parse: (text) => (text === "" || text === previousRelease.name ? text : undefined),
};

/** Every server accepts the key, whether or not it stores anything. */
export const holdRules: RulesOf<{ compatibleWith: Release | "" }> = { compatibleWith: holdRule };

/** The port is disabled by default, because the deployment guides run several servers on one machine. */
export const httpRules: RulesOf<Pick<ServiceSettings, "httpPort" | "httpHost">> = {
  httpPort: advisory(wholeNumber(0, 65_535, 0)),
  httpHost: advisory(hostName("127.0.0.1")),
};

/** These keys do not decide safety, so a similar key in an Apache file is not refused as a misspelling. */
export const serviceKeys: readonly string[] = [...Object.keys(logRules), ...Object.keys(httpRules)];

/** How a server is observed. */
export interface ServiceSettings {
  readonly logLevel: string;
  /** The port for health checks and metrics; 0 disables it. */
  readonly httpPort: number;
  readonly httpHost: string;
  /** Whether the process serves the metrics, although the server has no HTTP port. */
  readonly sharesMetrics?: boolean;
}

export function serviceSettingsOf(config: ReaderOf<Omit<ServiceSettings, "sharesMetrics">>): ServiceSettings {
  return {
    logLevel: config.get("logLevel"),
    httpPort: config.get("httpPort"),
    httpHost: config.get("httpHost"),
  };
}
