import { LogError } from "../../core/base/errors.ts";
import { LogClient } from "../../prod/clients/log/log-client.ts";
import type { CallOptions, NodeStatus } from "../../prod/index.ts";
import { InputError } from "../../prod/platform/process/command-fault.ts";
import { escapeControls } from "../../prod/platform/process/escape-controls.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { parseNodes } from "../../prod/platform/process/peer-list.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { exitBySignal, onStopSignal, stopExitCodes } from "../../prod/runtime/lifecycle/stop-signals.ts";
import type { AppendSource } from "../command/client-options.ts";
import { readClientTls } from "../command/client-tls.ts";
import { confirm } from "../command/confirm.ts";
import { inputOf, linesOf, readSource } from "../command/entry-source.ts";
import { faultExitCode } from "../command/fault.ts";
import { withSlowNotice } from "../command/slow-notice.ts";
import { appendMany } from "./append-many.ts";
import { faultText, inputFaultText } from "./log-fault.ts";
import { printedEntries } from "./log-load.ts";
import { members } from "./log-members.ts";
import { isStream, type LogRequest, parseLog } from "./log-options.ts";
import {
  dataFields,
  entryJson,
  exitIfOutputStalls,
  isHealthy,
  isRefusal,
  type StatusReport,
  type StatusRow,
  statusAdvice,
  statusTable,
  unreachableRow,
  write,
} from "./log-output.ts";
import { tail } from "./log-tail.ts";

/** `quorumlog log ...`. @returns the exit code. */
export async function logCommand(args: readonly string[]): Promise<number> {
  // It needs no group.
  if (args[0] === "compare-commitlog")
    return await (await import("./compare-commitlog.ts")).compareCommand(args.slice(1));
  const request = parseLog(args);
  if (typeof request === "number") return request;
  const refusal = await unlessConfirmed(request);
  if (refusal !== undefined) return refusal;
  const abort = new AbortController();
  let interrupted: number | undefined;
  const reading: Reading = { source: undefined };
  onStopSignal((signal, again) => {
    if (reading.source === "file") exitBySignal(signal);
    if (reading.source !== undefined || again) process.exit(stopExitCodes[signal]);
    interrupted = stopExitCodes[signal];
    abort.abort(signal);
    exitIfOutputStalls(interrupted);
  });
  try {
    return await withSlowNotice(
      () => slowNoticeOf(request, reading),
      () => execute(request, abort.signal, reading),
    );
  } catch (error) {
    if (interrupted !== undefined) {
      const changes = request.command === "add" || request.command === "remove";
      const matters = isStream(request) || changes || (error as LogError).code === "outcome-unknown";
      if (error instanceof LogError && matters) writeError(faultText(request, error));
      return interrupted;
    }
    if (error instanceof InputError) {
      writeError(inputFaultText(request, error));
      return exitCodes.noInput;
    }
    if (!(error instanceof LogError)) throw error;
    writeError(faultText(request, error));
    return faultExitCode(error);
  }
}

/** Asks before entries are deleted, unless `--yes` was given. @returns the exit code, if the command must not run. */
async function unlessConfirmed(request: LogRequest): Promise<number | undefined> {
  if ((request.command !== "trim" && request.command !== "accept-loss") || request.yes) return undefined;
  const which = request.command === "trim" ? `before index ${request.before}` : `up to index ${request.last}`;
  const question = `Permanently delete the entries ${which} from the log at ${request.peers}?`;
  try {
    if (await confirm(question, "--yes", process.stderr)) return undefined;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    writeError(`error: ${error.message}\n`);
    return exitCodes.usage;
  }
  writeError("Nothing was changed.\n");
  return exitCodes.failed;
}

/** The notice for a slow command; undefined if it is reading its input or shows its own progress. */
function slowNoticeOf(request: LogRequest, reading: Reading): string | undefined {
  if (reading.source !== undefined || isStream(request) || request.command === "tail") return undefined;
  return `no response yet; waiting for up to ${request.timeoutMs / 1_000} s (--timeout)`;
}

async function execute(request: LogRequest, signal: AbortSignal, reading: Reading): Promise<number> {
  const { peers, group, timeoutMs, tls } = request;
  // A single append does without a session, which saves a round trip.
  const sessions = request.command !== "append" || request.lines;
  const options = { peers, group, timeoutMs, name: "quorumlog log", sessions };
  if (tls !== undefined) readClientTls(tls);
  const client = new LogClient(tls === undefined ? options : { ...options, tls: tls.files });
  try {
    switch (request.command) {
      case "append":
        if (request.lines) {
          const { source } = request;
          return await appendMany(
            client,
            request,
            inputOf(source),
            (input) => linesOf(source, input),
            signal,
          );
        }
        return await append(client, request, signal, reading);
      case "get":
        return await get(client, request, signal);
      case "load":
        return await appendMany(client, request, process.stdin, printedEntries, signal);
      case "tail":
        return await tail(client, request, signal);
      case "status":
        return await status(client, request, signal);
      case "transfer":
        return await transfer(client, request, signal);
      case "readonly":
        return await setReadOnly(client, request, signal);
      case "trim":
        return await trim(client, request, signal);
      case "accept-loss":
        return await acceptLoss(client, request, signal);
      case "members":
      case "add":
      case "remove":
        return await members(client, request, signal);
      default:
        return request satisfies never;
    }
  } finally {
    await client.close();
  }
}

/** The input that the command is still reading. Nothing has been sent yet, so it can exit immediately. */
interface Reading {
  source: AppendSource["kind"] | undefined;
}

type Of<Command extends LogRequest["command"]> = Extract<LogRequest, { command: Command }>;

async function append(
  client: LogClient,
  { source, json }: Of<"append">,
  signal: AbortSignal,
  reading: Reading,
): Promise<number> {
  reading.source = source.kind;
  const entry = await readSource(source);
  reading.source = undefined;
  const { index, term, outcome } = await client.append(entry, { signal });
  const { data, encoding } = outcome === undefined ? {} : dataFields(outcome);
  if (json) print(JSON.stringify({ index, term, outcome: data, encoding }));
  else
    print(`appended at index ${index}, term ${term}${data === undefined ? "" : `\n${escapeControls(data)}`}`);
  return isRefusal(outcome) ? exitCodes.failed : exitCodes.ok;
}

async function get(client: LogClient, { index, json }: Of<"get">, signal: AbortSignal): Promise<number> {
  const entry = await client.get(index, { signal });
  if (json) print(entryJson(entry));
  else if (process.stdout.isTTY) {
    const { data, encoding } = dataFields(entry.data);
    print(encoding === undefined ? escapeControls(data) : `base64:${data}`);
  } else await write(entry.data);
  return exitCodes.ok;
}

async function status(
  client: LogClient,
  { peers, group, json, timeoutMs }: Of<"status">,
  signal: AbortSignal,
): Promise<number> {
  // A node that hangs mid-response should not delay the others for the whole timeout.
  const options = { signal, timeoutMs: Math.min(timeoutMs, 3_000) };
  const named = await nodesOf(client, peers, options);
  const responses = await statusesOf(client, named, options);
  const nodes = latestVoters(responses) ?? named;
  const remaining = nodes.filter((node) => !named.includes(node));
  // Keep a listed node that belongs to another cluster: it was not simply removed, and the user needs to
  // know.
  const results = [...responses, ...(await statusesOf(client, remaining, options))].filter(
    (result) => nodes.includes(result.id) || ("error" in result && result.error.code === "wrong-cluster"),
  );
  const errors = results.flatMap((result) => ("error" in result ? [result.error] : []));
  const refused = errors.find(({ code }) => code === "unknown-group");
  if (refused !== undefined) throw refused;
  if (errors.length === results.length) throw noResponseError(nodes, errors, options.timeoutMs);
  const seen = results.flatMap((result) => ("error" in result ? [] : [result]));
  const highest = Math.max(...seen.map(({ commitIndex }) => commitIndex));
  // A node that has not joined yet has no cluster id.
  const cluster = seen.find(({ cluster: id }) => id !== "")?.cluster ?? null;
  const rows = results.map((result): StatusRow => {
    if ("error" in result) return unreachableRow(result.id, result.error.message);
    const { id, role, term, commitIndex, lastIndex, chainCrc, readOnly, intake, pid, standing } = result;
    // Measure lag against the whole group, not only against the node's own commit index.
    const lag = highest - (commitIndex - result.lag);
    const row = { id, role, term, commitIndex, lastIndex, chainCrc, lag, readOnly, intake, pid };
    return standing === "member" ? row : { ...row, standing };
  });
  const report: StatusReport = { group, cluster, leader: newestLeader(seen), nodes: rows };
  print(json ? JSON.stringify(report) : statusTable(report));
  if (isHealthy(report)) return exitCodes.ok;
  const advice = json ? "" : statusAdvice(report);
  if (advice !== "") process.stderr.write(`${advice}\n`);
  return exitCodes.unhealthy;
}

/** The nodes that were listed or, if plain addresses were or may have been given, the group's voters. */
async function nodesOf(client: LogClient, peers: string, options: CallOptions): Promise<readonly string[]> {
  const given = parseNodes(peers) ?? [];
  const named = given.map(({ node }) => node);
  if (given.every(({ node, otherwise }) => node !== "" && otherwise === undefined)) return named;
  const { voters } = await client.status(undefined, options);
  return named.every((node) => voters.some((voter) => voter === node)) ? named : voters;
}

type StatusResult = NodeStatus | { readonly id: string; readonly error: LogError };

function statusesOf(
  client: LogClient,
  nodes: readonly string[],
  options: CallOptions,
): Promise<StatusResult[]> {
  return Promise.all(
    nodes.map((node) => client.status(node, options).catch((error: LogError) => ({ id: node, error }))),
  );
}

/**
 * The voters according to the most up-to-date node. Membership may have changed since the peer list was
 * written.
 */
function latestVoters(results: readonly StatusResult[]): readonly string[] | undefined {
  const seen = results.flatMap((result) => ("error" in result ? [] : [result]));
  seen.sort((a, b) => b.term - a.term || b.commitIndex - a.commitIndex);
  return seen[0]?.voters;
}

/** The leader of the highest term in which any node knows one. */
function newestLeader(seen: readonly NodeStatus[]): string | null {
  const led = seen.filter(({ leader }) => leader !== "").sort((a, b) => b.term - a.term);
  return led[0]?.leader ?? null;
}

/** The error when no node returned a status: all are unreachable, or the call timed out first. */
function noResponseError(nodes: readonly string[], errors: readonly LogError[], timeoutMs: number): LogError {
  const otherError = errors.find(({ code }) => code !== "unavailable");
  const who = nodes.join(", ");
  if (otherError === undefined)
    return new LogError("unavailable", `none of ${who} can be reached: ${errors[0]?.message}`);
  if (otherError.code !== "timeout") return otherError;
  return new LogError("timeout", `none of ${who} responded within ${timeoutMs}ms`);
}

async function transfer(
  client: LogClient,
  { to, json }: Of<"transfer">,
  signal: AbortSignal,
): Promise<number> {
  await client.transfer(to, { signal }).catch(async (error: LogError) => {
    throw error.code === "transfer-failed" ? await explainTransferFailure(client, to, error) : error;
  });
  print(json ? JSON.stringify({ leader: to }) : `${to} is now the leader`);
  return exitCodes.ok;
}

/** The leader knows only that the target did not take over in time. The target itself may know why. */
async function explainTransferFailure(client: LogClient, to: string, error: LogError): Promise<LogError> {
  const seen = await client.status(to, { timeoutMs: 1_000 }).catch((fault: LogError) => fault);
  const because = (why: string): LogError =>
    new LogError(error.code, `${error.message}\n${to} ${why}`, { retry: error.retry, cause: error });
  if (seen instanceof LogError) return because(`does not respond: ${seen.message}`);
  const { standing, intake } = seen;
  if (standing === "wiped") return because("is wiped, so it cannot be the leader until it has caught up");
  if (standing !== "member") return because(`is ${standing}, so it cannot be the leader`);
  return intake === "open" ? error : because(`is ${intake}, so another node leads if it can`);
}

async function setReadOnly(
  client: LogClient,
  { node, readOnly, json }: Of<"readonly">,
  signal: AbortSignal,
): Promise<number> {
  await client.setReadOnly(node, readOnly, { signal });
  const mode = readOnly ? "is read-only until it restarts" : "accepts appends again";
  print(json ? JSON.stringify({ node, readOnly }) : `${node} ${mode}`);
  return exitCodes.ok;
}

async function trim(client: LogClient, { before, json }: Of<"trim">, signal: AbortSignal): Promise<number> {
  const first = await client.trim(before, { signal });
  const why = first < before ? `: there is no snapshot between that and ${before}` : "";
  print(json ? JSON.stringify({ first }) : `the log begins at index ${first}${why}`);
  return exitCodes.ok;
}

async function acceptLoss(
  client: LogClient,
  { last, force, json }: Of<"accept-loss">,
  signal: AbortSignal,
): Promise<number> {
  const first = await client.acceptLoss(last, { force, signal });
  print(json ? JSON.stringify({ first }) : `the log begins at index ${first}`);
  return exitCodes.ok;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function writeError(text: string): void {
  process.stderr.write(text);
}
