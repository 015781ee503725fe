import { type Task, wait } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { Random } from "../../../core/io/random.ts";
import type { Dlsn } from "../../../core/stream/dlsn.ts";
import type { StreamFault } from "../../../core/stream/fault.ts";
import { ProxyClient } from "../../../core/stream/proxy-client.ts";
import { ProxyMembers, proxiesNode } from "../../../core/stream/proxy-members.ts";
import { FaultyLinks } from "./faulty-links.ts";
import { SimProxies } from "./proxy-wire.ts";
import { bytesOf } from "./stream-formats.ts";
import { positionText, recordName } from "./stream-model.ts";
import type { StreamProcess, Target } from "./stream-process.ts";
import { namespace } from "./stream-settings.ts";

/** The documented limit of a record, and a payload that exceeds it by one byte. */
export const payloadBytesMax = 1_040_364;
export const oversized: Uint8Array = new Uint8Array(payloadBytesMax + 1);

export function padding(process: StreamProcess): string {
  return " ".padEnd(process.pick([0, 0, 0, 10, 30, 120]), "x");
}

/** Emits the result of a write, and reports it to the model. */
export function endWrite(
  process: StreamProcess,
  { model }: Target,
  text: string,
  error: Error | undefined,
  dlsn: Dlsn,
): void {
  const about = [recordName(text)];
  if (error === undefined) {
    process.run.acked += 1;
    process.events.emit({ action: "receives the position of", about, values: { dlsn: positionText(dlsn) } });
    return model.acknowledge(text, dlsn);
  }
  const { code, retry } = error as StreamFault;
  process.events.emit({ action: "fails to write", about, values: { code } });
  if (retry === "unknown") model.setOutcome(text, "unknown");
  else model.refuse(text, code);
}

/** One client that writes numbered records through the available proxies. */
export class StreamWriterClient {
  readonly links: FaultyLinks;
  private readonly withdraws: boolean;
  /** For each pending record, what its caller's timeout does. */
  private readonly timeouts = new Map<string, () => void>();
  private readonly process: StreamProcess;
  private readonly name: string;
  private readonly client: ProxyClient;
  private readonly members: ProxyMembers;
  private proxies: readonly string[] = [];
  private written = 0;
  private pendingBytes = 0;
  /** The stream of each record without a result. */
  private readonly pending = new Map<string, string>();
  /** When the oldest pending record of each stream was last acknowledged. Later ones may wait for as long as that continues. */
  private readonly acknowledgedAt = new Map<string, Micros>();
  private isClosed = false;
  /** The records that were pending when it was closed. */
  private closedRecords: readonly string[] = [];

  /** @param options `withdraws`: whether some of its calls time out. */
  constructor(
    process: StreamProcess,
    name: string,
    { withdraws }: { readonly withdraws: boolean } = { withdraws: true },
  ) {
    this.withdraws = withdraws;
    this.process = process;
    this.name = name;
    this.links = new FaultyLinks(new SimProxies(process.host.wire));
    const dial: SimProxies["dial"] = (address, events, namespaceId) => {
      const message = `${name} connects to ${address} after it was closed`;
      if (this.isClosed)
        process.run.world.fail({
          checker: "rejected-is-not-stored",
          kind: "safety",
          message,
          explanation: "",
          about: this.closedRecords,
        });
      return this.links.dial(address, events, namespaceId);
    };
    const random: Random = { draw: () => process.draw(2 ** 32) };
    this.client = new ProxyClient({ clock: process.clock, random }, { dial }, process.run.settings.client);
    this.members = new ProxyMembers(process, `${namespace}/${proxiesNode}`, (all, namespaceId) => {
      this.proxies = all;
      this.client.setProxies(all, namespaceId);
    });
  }

  get waitingFor(): string | undefined {
    for (const [text, stream] of this.pending)
      return `${recordName(text)} of stream ${stream} has no result: ${this.client.whyWaiting(stream)}`;
    const [known, registered] = [
      [...this.proxies].sort().join(),
      this.process.run.models.proxyAddresses.join(),
    ];
    return known === registered ? undefined : `${this.name} knows the proxies ${known}, not ${registered}`;
  }

  /** Whether a proxy has rejected a record that is still pending. */
  get isRedirected(): boolean {
    return [...new Set(this.pending.values())].some((stream) =>
      this.client.whyWaiting(stream)?.includes("stream"),
    );
  }

  /** Writes a burst of records to one stream, or an invalid record. */
  *burst(): Task<void> {
    const { process } = this;
    const target = process.pickStream(({ weight }) => weight);
    if (target === undefined) return;
    if (process.draw(25) === 0) return this.writeInvalid(target);
    for (let left = process.pick([1, 2, 4, 6, 14]); left > 0; left--) {
      this.write(target, () => undefined);
      if (process.draw(3) === 0) yield* process.sleep(process.draw(6 * millisecond));
    }
  }

  private writeInvalid({ model }: Target): void {
    const [stream, payload, expected] = this.process.pick<[string, Uint8Array, string]>([
      [model.name, oversized, "record-too-large"],
      [model.name, oversized.subarray(1), "pending-full"],
      [this.process.pick(["", "a//b", "../x", "a\u0001"]), oversized.subarray(0, 0), "bad-arguments"],
      ["missing", oversized.subarray(0, 0), "no-such-stream"],
    ]);
    const id = this.client.write(stream, payload, undefined, (error) => {
      const code = (error as StreamFault | undefined)?.code;
      const isInterrupted = stream === "missing" && ["unavailable", "outcome-unknown"].includes(code ?? "");
      if (code !== expected && !isInterrupted && !this.isClosed)
        model.fail(
          "stream-refusals",
          `${payload.length} bytes for "${stream}" end with ${code}, not ${expected}`,
        );
    });
    if (id !== undefined && stream !== "missing")
      model.fail("stream-refusals", `${payload.length} bytes for "${stream}" are queued instead of refused`);
  }

  /** @returns whether the record was acknowledged. */
  *writeOne(target: Target): Task<boolean> {
    return yield* wait<boolean>((done) => this.write(target, (result) => done(undefined, result === "ok")));
  }

  /** @param done receives "ok" or an error code, and the record. */
  write(target: Target, done: (result: string, text: string) => void): void {
    const { process, client } = this;
    const { model } = target;
    const { clock, run } = process;
    const { pendingBytesMax, acceptTimeout, backlogTimeout } = run.settings.client;
    const text = `${this.name}#${this.written++}${padding(process)}`;
    const txid = process.pickTxid(target);
    const [startedAt, since] = [clock.monotonic(), run.world.now()];
    const fail = (checker: string, what: string): void =>
      model.fail(checker, `${recordName(text)} ${what}`, undefined, text);
    model.submit(text, txid);
    process.events.emit({ action: "writes", about: [recordName(text)], values: { stream: model.name } });
    const release = (): void => {
      this.timeouts.delete(text);
      if (this.pending.delete(text)) this.pendingBytes -= text.length;
    };
    const id = client.write(model.name, bytesOf(text), txid, (error, dlsn) => {
      const elapsed = clock.monotonic() - startedAt;
      const stalled = Math.min(
        elapsed,
        clock.monotonic() - (this.acknowledgedAt.get(model.name) ?? startedAt),
      );
      if (error === undefined && this.oldestOf(model.name) === text)
        this.acknowledgedAt.set(model.name, clock.monotonic());
      const isLate = stalled > acceptTimeout + 2 * backlogTimeout + 2 * second;
      if (isLate && run.world.undisturbedSince([process.host.process.id]) <= since)
        fail("stream-progress", `has its result only after ${stalled} microseconds without progress`);
      if (id !== undefined && !this.pending.has(text)) fail("written-once", "has a second result");
      release();
      endWrite(process, target, text, error, dlsn);
      const code = (error as StreamFault | undefined)?.code ?? "ok";
      const isExplained: { readonly [code: string]: boolean } = {
        ok: true,
        "outcome-unknown": true,
        // The proxy's own limit is checked at the proxy.
        "pending-full": id === undefined,
        // A proxy may not know yet that the stream was deleted and created again. Its monitor checks that.
        "txid-too-low": txid !== undefined && (txid < model.txidMax || target.plan.isTransient === true),
        "end-of-stream": model.isEnded,
        unavailable: elapsed >= acceptTimeout,
        closed: this.isClosed,
      };
      if (isExplained[code] !== true)
        fail("stream-refusals", `is refused without a reason: ${error?.message}`);
      done(code, text);
    });
    if (!this.isClosed && (id === undefined) !== this.pendingBytes + text.length > pendingBytesMax)
      fail(
        "stream-limits",
        `is ${id === undefined ? "refused" : "queued"} with ${this.pendingBytes} bytes pending`,
      );
    if (id === undefined) return;
    this.pending.set(text, model.name);
    this.pendingBytes += text.length;
    const timeOut = (): void => {
      if (!client.withdraw(model.name, id)) return;
      release();
      model.refuse(text, "timeout");
      done("timeout", text);
    };
    this.timeouts.set(text, timeOut);
    if (this.withdraws && process.draw(12) === 0 && !run.isFinished)
      clock.at(startedAt + process.draw(process.pick([5, 500]) * millisecond), timeOut);
  }

  private oldestOf(stream: string): string | undefined {
    for (const [text, name] of this.pending) if (name === stream) return text;
    return undefined;
  }

  withdrawAll(): void {
    for (const timeOut of this.timeouts.values()) timeOut();
  }

  close(): void {
    this.isClosed = true;
    this.closedRecords = [...this.pending.keys()].map(recordName);
    this.members.close();
    this.client.close();
    for (const [text, stream] of this.pending)
      this.process.run.models.streams
        .get(stream)
        ?.fail("stream-progress", `${recordName(text)} outlives its client`, undefined, text);
  }
}
