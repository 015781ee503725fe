/** Reads the files that `quorumlog races` is given, before anything starts. */
import * as fs from "node:fs";
import * as path from "node:path";
import { count } from "../../explain/story/lines.ts";
import { InputError } from "../../prod/platform/process/command-fault.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import type { StandInOptions } from "../../simulate/options.ts";
import { isHostName } from "../../simulate/programs.ts";
import type { Headers } from "../../simulate/races/recording/exchange.ts";
import { readHar } from "../../simulate/races/recording/har.ts";
import { type Selection, type SkipReason, selectRequests } from "../../simulate/races/recording/selection.ts";
import type { RacesOptions } from "./races-options.ts";

export interface Inputs {
  /** The module that sends the requests. */
  readonly client: string | URL;
  readonly setup: string | undefined;
  /** Undefined for a script. */
  readonly selection: Selection | undefined;
  readonly headers: Headers;
  readonly schema: readonly string[] | undefined;
  readonly handlers: Readonly<Record<string, StandInOptions>>;
}

const answerBytesMax = 2 ** 20;

const skipTexts: Readonly<Record<SkipReason, readonly [one: string, several?: string]>> = {
  otherSite: ["request to another site", "requests to other sites"],
  asset: ["static file"],
  preflight: ["preflight"],
  cached: ["response from the browser itself", "responses from the browser itself"],
  failed: ["request without a response", "requests without a response"],
  stream: ["WebSocket or event stream", "WebSockets or event streams"],
  excluded: ["request that --skip names", "requests that --skip names"],
};

/** @throws InputError for a file that cannot be used, and UsageError. */
export function readInputs(options: RacesOptions): Inputs {
  const isScript = /\.[cm]?[jt]s$/i.test(options.requests);
  const misplaced = (["site", "skip", "header"] as const).find((name) => options[name] !== undefined);
  if (isScript && misplaced !== undefined)
    throw new UsageError(`--${misplaced} applies only to a HAR file, and ${options.requests} is a script.`);
  const file = existing("--requests", options.requests);
  return {
    client: isScript ? file : new URL("../../simulate/races/recording/replay-client.js", import.meta.url),
    setup: options.setup === undefined ? undefined : existing("--setup", options.setup),
    selection: isScript ? undefined : readRecording(options),
    headers: (options.header ?? []).map((line) => {
      const [name = "", value = ""] = line.split(/:(.*)/);
      return [name.toLowerCase(), value.trim()];
    }),
    schema: options.schema?.map((name) => existing("--schema", name)),
    handlers: Object.fromEntries((options.standIn ?? []).map(readStandIn)),
  };
}

function existing(option: string, name: string): string {
  if (name !== "" && fs.existsSync(name)) return path.resolve(name);
  throw new InputError(`${option} ${name} does not exist.`);
}

function readRecording(options: RacesOptions): Selection {
  try {
    return selectRequests(readHar(options.requests), options);
  } catch (error) {
    if (!(error instanceof InputError)) throw error;
    throw new InputError(`Cannot replay ${options.requests}. ${error.message}`);
  }
}

function readStandIn(text: string): [string, StandInOptions] {
  const [host = "", name] = text.split(/=(.*)/s);
  if (!isHostName(host) || /^(app2?|db|cache|worker[\d-]*)$/.test(host))
    throw new UsageError(
      "--stand-in takes the name of an outside host, such as api.example.com, without a scheme or a port.",
    );
  const answer = name === undefined ? {} : readAnswer(existing("--stand-in", name));
  return [
    host,
    { state: { answer }, handler: (_, state: { answer: unknown }) => Response.json(state.answer) },
  ];
}

function readAnswer(file: string): unknown {
  const invalid = new InputError(`--stand-in needs a JSON file of at most 1 MiB, and ${file} is not one.`);
  const stats = fs.statSync(file);
  if (!stats.isFile() || stats.size > answerBytesMax) throw invalid;
  try {
    return JSON.parse(new TextDecoder().decode(fs.readFileSync(file)));
  } catch {
    throw invalid;
  }
}

/** What is replayed, and what is not. */
export function selectionText({ recording, skipped }: Selection): string {
  const parts = Object.entries(skipTexts).flatMap(([reason, [one, several]]) => {
    const entries = skipped[reason as SkipReason];
    return entries === undefined ? [] : count(entries, one, several);
  });
  const replayed = `The recording has ${count(recording.exchanges.length, "request")} to ${recording.origin}.`;
  return parts.length === 0 ? replayed : `${replayed} Skipping ${parts.join(", ")}.`;
}
