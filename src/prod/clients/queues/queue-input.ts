import { LogError } from "../../../core/base/errors.ts";
import type { AccessKeys } from "../../../core/broker/access/signatures.ts";
import {
  groupName,
  invisibleMsMax,
  isAddress,
  topicName,
} from "../../../core/broker/protocol/request-rules.ts";
import { InvalidRequest, type Shape } from "../../../core/broker/protocol/shapes.ts";
import { QueueFault } from "../../../core/queue/fault.ts";
import type { NewJob } from "../../../core/queue/job-format.ts";
import type { WorkerSettings } from "../../../core/queue/worker.ts";
import { defaultNameServer } from "../../platform/process/defaults.ts";
import {
  checkedObject,
  checkedText,
  checkedTimeoutMs,
  checkedUnicode,
  checkKeys,
  type EntryCopies,
  shown,
} from "../common/client-input.ts";
import type { JobOptions, QueueClientOptions, WorkOptions } from "./queue-options.ts";

export const jobOptionNames: readonly (keyof JobOptions)[] = ["key", "delayMs", "headers"];
const workOptionNames: readonly (keyof WorkOptions)[] = [
  "group",
  "concurrency",
  "attempts",
  "backoffMs",
  "leaseMs",
  "timeoutMs",
  "from",
  "signal",
  "onError",
];
const concurrencyMax = 10_000;
const idCharsMax = 1_024;
const attemptsMax = 10_000;
/** A shorter lease would expire during every election. */
const leaseMsMin = 1_000;

const invalid = (why: string): LogError => new LogError("bad-configuration", why);

/** Runs a check of a method's arguments. @throws QueueFault bad-arguments */
export function argument<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (error instanceof LogError) throw new QueueFault("bad-arguments", error.message, error);
    throw error;
  }
}

// The functions below throw the LogError `bad-configuration`.

export function checkedNameServers(list: string = defaultNameServer): readonly string[] {
  const servers = checkedText("nameServers", list)
    .split(/[,;]/)
    .flatMap((server) => server.trim() || []);
  if (servers.length > 0 && servers.every(isAddress)) return [...new Set(servers)];
  throw invalid(`nameServers is ${shown(list)}; allowed: HOST:PORT;HOST:PORT;...`);
}

export function checkedKeys({ accessKey, secretKey }: QueueClientOptions): AccessKeys | undefined {
  if (accessKey === undefined && secretKey === undefined) return undefined;
  if (!accessKey || !secretKey) throw invalid("set both accessKey and secretKey, or neither");
  return { accessKey: checkedText("accessKey", accessKey), secretKey: checkedText("secretKey", secretKey) };
}

function checkedName(what: string, shape: Shape<string>, name: string): string {
  try {
    return shape(checkedText(what, name), `${what} ${shown(name)}`);
  } catch (error) {
    throw error instanceof InvalidRequest ? invalid(error.message) : error;
  }
}

export const checkedTopic = (topic: string): string => checkedName("the topic", topicName, topic);
export const checkedConsumerGroup = (group: string): string => checkedName("the group", groupName, group);

export const checkedCluster = (cluster: string | undefined): string | undefined =>
  cluster === undefined ? undefined : checkedText("cluster", cluster);

export function checkedJobId(id: string | undefined): string {
  if (typeof id === "string" && id !== "" && id.length <= idCharsMax) return id;
  throw invalid(`id is ${shown(id)}; allowed: the id of a job`);
}

export function checkedInteger(what: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw invalid(`${what} is ${shown(value)}; allowed: a whole number from ${min} to ${max}`);
}

export function checkedFunction<T>(what: string, value: T): T {
  if (typeof value === "function") return value;
  throw invalid(`${what} is ${shown(value)}; allowed: a function`);
}

/** A copy of the job, so that the caller may reuse its objects. */
export function checkedJob(copies: EntryCopies, data: Uint8Array | string, options: JobOptions = {}): NewJob {
  const { key, delayMs, headers } = options;
  if (typeof data !== "string" && !(data instanceof Uint8Array))
    throw invalid(
      `the job's data is ${shown(data)}; allowed: a string, as from JSON.stringify, or a Uint8Array`,
    );
  if (delayMs !== undefined && typeof delayMs !== "number")
    throw invalid(`delayMs is ${shown(delayMs)}; allowed: a number`);
  return {
    data: copies.of(typeof data === "string" ? checkedUnicode(data, "the job's data") : data),
    key: key === undefined ? undefined : wellFormed("key", key),
    delayMs,
    headers: headers === undefined ? undefined : checkedHeaders(headers),
  };
}

const wellFormed = (what: string, text: string): string => checkedUnicode(checkedText(what, text), what);

function checkedHeaders(headers: NonNullable<JobOptions["headers"]>): NewJob["headers"] {
  // A Map or a Headers object has no properties, so its entries would be dropped.
  if (Symbol.iterator in checkedObject("headers", headers))
    throw invalid(`headers is ${shown(headers)}; allowed: a plain object`);
  for (const [name, value] of Object.entries(headers)) {
    wellFormed("the name of a header", name);
    wellFormed(`the header ${shown(name)}`, value);
  }
  return { ...headers };
}

export function checkedSettings(topic: string, options: WorkOptions): WorkerSettings {
  checkKeys(checkedObject("options", options), workOptionNames);
  const {
    group,
    concurrency = 1,
    attempts = 10,
    leaseMs = 30_000,
    backoffMs,
    onError,
    timeoutMs,
    from,
  } = options;
  if (timeoutMs !== undefined) checkedTimeoutMs(timeoutMs);
  if (from !== undefined && from !== "start" && from !== "end")
    throw invalid(`from is ${shown(from)}; allowed: "start" or "end"`);
  if (typeof backoffMs === "number") checkedInteger("backoffMs", backoffMs, 0, invisibleMsMax);
  else if (backoffMs !== undefined) checkedFunction("backoffMs", backoffMs);
  if (onError !== undefined) checkedFunction("onError", onError);
  return {
    topic: checkedTopic(topic),
    group: checkedConsumerGroup(group),
    concurrency: checkedInteger("concurrency", concurrency, 1, concurrencyMax),
    attempts: checkedInteger("attempts", attempts, 1, attemptsMax),
    leaseMs: checkedInteger("leaseMs", leaseMs, leaseMsMin, invisibleMsMax),
    from,
  };
}
