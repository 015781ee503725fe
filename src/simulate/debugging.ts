import { createRequire } from "node:module";
import type { Config } from "./config.ts";
import { integerOf } from "./values.ts";

const defaultPort = 9229;

/** Whether the user asked for the debugger, or is debugging this process. */
export function isInspected(): boolean {
  return requestedPort() !== "" || ownPort() !== undefined;
}

/**
 * Makes the child process wait for a debugger, if the user asked for one, or is debugging this process and runs
 * a single seed. The run then happens once, with no watchdog.
 */
export function withDebugger(config: Config): Config {
  const [requested, own] = [requestedPort(), ownPort()];
  if (requested === "" && (own === undefined || config.firstSeed !== config.lastSeed)) return config;
  const port =
    requested === "" || requested === "1"
      ? defaultPort + (own === defaultPort ? 1 : 0)
      : integerOf(
          "QUORUMLOG_INSPECT, unless it is 1,",
          /^\d+$/.test(requested) ? Number(requested) : requested,
          1_024,
          65_535,
        );
  process.stderr.write(
    `The simulation is waiting for a debugger on 127.0.0.1:${port}. Attach with chrome://inspect, your editor, or \`node inspect 127.0.0.1:${port}\`.\n`,
  );
  const flags = [...config.flags, `--inspect-brk=127.0.0.1:${port}`];
  return { ...config, flags, jobs: 1, turnMsMax: 0, shrinkRuns: 0, checkDeterminism: false };
}

function requestedPort(): string {
  return (process.env["QUORUMLOG_INSPECT"] ?? "").replace(/^0$/, "");
}

function ownPort(): number | undefined {
  if (!process.features.inspector) return undefined;
  const inspector: typeof import("node:inspector") = createRequire(import.meta.url)("node:inspector");
  const url = inspector.url();
  return url === undefined ? undefined : Number(new URL(url).port);
}
