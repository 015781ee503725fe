/** Identifies a call of `simulate`, and applies the environment variables that replay it. */
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import * as path from "node:path";
import { parseDecisionFile } from "../explain/decision-file.ts";
import { posixPath, withVariable } from "../prod/platform/process/platform.ts";
import type { Config } from "./config.ts";
import { packageRoot } from "./mounts.ts";
import type { Origin } from "./report.ts";
import type { Replay } from "./saved-failures.ts";
import type { Test } from "./test-runner.ts";
import { integerOf, OptionError } from "./values.ts";

const calls = new Map<string, number>();

/**
 * Names a call by its file, test, `name` and number. Line numbers and options are ignored, so that a replay
 * survives edits.
 */
export function nameCall({ file, title }: Test, name: unknown): string {
  const project = packageRoot(path.dirname(file)) ?? path.dirname(file);
  const parts = [posixPath(path.relative(project, file)), title, typeof name === "string" ? name : ""];
  const key = parts.filter((part) => part !== "").join(" > ");
  const number = (calls.get(key) ?? 0) + 1;
  calls.set(key, number);
  return `${key} #${number}`;
}

/** The start of the names of a call's files. */
export function stemOf(name: string, call: string): string {
  return `${name.slice(0, 60)}-${createHash("sha256").update(call).digest("hex").slice(0, 6)}`;
}

export function originOf(test: Test, call: string, { plan }: Config): Origin {
  return {
    file: test.file,
    call,
    stem: stemOf(plan.name, call),
    command: (run) =>
      "seed" in run
        ? withVariable("QUORUMLOG_SEED", `${run.seed}`, test.command)
        : withVariable("QUORUMLOG_REPLAY", run.replay, test.command),
  };
}

/** QUORUMLOG_SEED, which applies to every call. */
export function requestedSeed(): number | undefined {
  const text = process.env["QUORUMLOG_SEED"] ?? "";
  if (text === "") return undefined;
  return integerOf("QUORUMLOG_SEED", /^\d+$/.test(text) ? Number(text) : text, 0, Number.MAX_SAFE_INTEGER);
}

/** QUORUMLOG_REPLAY, whichever call it belongs to. */
export function requestedReplay(): Replay | undefined {
  const name = process.env["QUORUMLOG_REPLAY"] ?? "";
  if (name === "") return undefined;
  const file = fs.existsSync(name) ? parseDecisionFile(fs.readFileSync(name, "utf8")) : "no such file";
  if (typeof file === "string") throw new OptionError(`QUORUMLOG_REPLAY=${name}: ${file}.`);
  if (file.call === undefined)
    throw new OptionError(`QUORUMLOG_REPLAY=${name}: it is not from a test. Use \`quorumlog sim --replay\`.`);
  return { path: name, file };
}
