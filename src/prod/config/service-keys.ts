import type { Rule } from "./apache-rules.ts";
import { hostName, wholeNumber } from "./apache-rules.ts";

/** The names that Java's logging libraries use for our levels. */
const javaLevels = new Map([
  ["all", "trace"],
  ["warning", "warn"],
  ["fatal", "error"],
  ["off", "silent"],
]);

/** The logging key of every server. */
export const logRules: { readonly logLevel: Rule } = {
  logLevel: {
    fallback: "info",
    allowed: "trace, debug, info, warn, error or silent",
    normalise: (value) => javaLevels.get(value.toLowerCase()) ?? value.toLowerCase(),
    fits: (value) => /^(trace|debug|info|warn|error|silent)$/.test(value),
  },
};

/** The port is disabled by default, because the deployment guides run several servers on one machine. */
export const httpRules: { readonly httpPort: Rule; readonly httpHost: Rule } = {
  httpPort: wholeNumber(0, 65_535, 0),
  httpHost: hostName("127.0.0.1"),
};

/** These keys do not decide safety, so a similar key in an Apache file is not refused as a misspelling. */
export const serviceKeys: readonly string[] = [...Object.keys(logRules), ...Object.keys(httpRules)];

/** How a server is observed. */
export interface ServiceSettings {
  readonly logLevel: string;
  /** The port for health checks and metrics; 0 disables it. */
  readonly httpPort: number;
  readonly httpHost: string;
}

export function serviceSettingsOf(config: { value(key: keyof ServiceSettings): string }): ServiceSettings {
  return {
    logLevel: config.value("logLevel"),
    httpPort: Number(config.value("httpPort")),
    httpHost: config.value("httpHost"),
  };
}
