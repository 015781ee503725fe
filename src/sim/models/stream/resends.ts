import { type Task, wait } from "../../../core/base/task.ts";
import { millisecond, second } from "../../../core/base/units.ts";
import { anyVersion } from "../../../core/io/metadata.ts";
import { defaultProxyClientLimits } from "../../../core/stream/proxy-client.ts";
import { deleteStream, truncateStream } from "../../../core/stream/stream-removal.ts";
import { takeOver } from "../../../core/stream/takeover.ts";
import type { CreateService } from "../../engine/service.ts";
import { DirectWriters } from "./direct-writers.ts";
import { bytesOf } from "./stream-formats.ts";
import { startOf } from "./stream-model.ts";
import { attempt, StreamProcess, type Target } from "./stream-process.ts";
import { drawSettings } from "./stream-settings.ts";
import { StreamWriterClient } from "./stream-writers.ts";
import { Streams } from "./streams.ts";

const writerRunsMax = 24;
const settleTime = 500 * millisecond;

/** What happens to a stream between a client's request and its resend, and the result that the client must get. */
const interruptions = {
  nothing: "ok",
  "immediate-resend": "ok",
  "resend-while-opening": "ok",
  overload: "ok",
  "new-owner": "ok",
  "later-records": "ok",
  "apache-lock": "ok",
  eviction: "outcome-unknown",
  truncation: "outcome-unknown",
  deletion: "outcome-unknown",
  "re-creation": "outcome-unknown",
  "apache-writer": "outcome-unknown",
} as const;
type Interruption = keyof typeof interruptions;

/** Interrupts one client's records on a stream of its own. The model checks their positions and their order. */
class ResendTrial {
  private readonly process: StreamProcess;
  private readonly interruption: Interruption;
  private readonly client: StreamWriterClient;
  private target: Target;
  private clients = 0;

  constructor(process: StreamProcess, interruption: Interruption) {
    this.process = process;
    this.interruption = interruption;
    this.client = this.newClient();
    this.target = this.newTarget();
  }

  private newClient(): StreamWriterClient {
    return new StreamWriterClient(this.process, `${this.interruption}.${this.clients++}`, {
      withdraws: false,
    });
  }

  private newTarget(): Target {
    const name = this.interruption;
    return { plan: { name, weight: 1 }, model: this.process.run.models.add(name) };
  }

  *run(): Task<void> {
    const { process, client, interruption } = this;
    const { links } = client;
    yield* process.store.create(interruption);
    for (let left = process.pick([1, 3, 20]); left > 0; left--) yield* this.write(client);
    // Its records share entries with those that are resent.
    const neighbour = interruption === "new-owner" ? this.newClient() : undefined;
    if (neighbour !== undefined) yield* this.write(neighbour);
    // The records wait while the proxy opens the stream again.
    if (interruption === "resend-while-opening" || interruption === "overload") yield* this.depose();
    const isDelayed = process.draw(3) === 0;
    if (interruption !== "overload") links.fault = isDelayed ? "delays-requests" : "loses-responses";
    const results: string[] = [];
    const count = interruption === "overload" ? 150 : 1 + process.draw(4);
    function* allResults(): Task<void> {
      while (results.length < count) yield* process.sleep(10 * millisecond);
    }
    for (let n = 0; n < count; n++) {
      for (let left = 3; left > 0; left--) neighbour?.write(this.target, () => undefined);
      client.write(this.target, (result) => results.push(result));
      yield* process.sleep(process.draw(2 * millisecond));
    }
    if (interruption === "overload") yield* allResults();
    else if (!interruption.includes("resend")) yield* process.sleep(settleTime);
    yield* this.interrupt();
    links.reset();
    // The original requests race with their copies, or arrive after later records.
    if (process.draw(2) === 0) links.deliver();
    if (process.draw(2) === 0) client.withdrawAll();
    yield* allResults();
    for (const result of results) this.expect("a resent record", result, interruptions[interruption]);
    if (interruption !== "deletion") yield* this.write(client);
    links.deliver();
    yield* process.sleep(settleTime);
    client.close();
    neighbour?.close();
  }

  private *write(client: StreamWriterClient): Task<void> {
    const result = yield* wait<string>((done) => client.write(this.target, (code) => done(undefined, code)));
    this.expect("an undisturbed record", result, "ok");
  }

  private *writeAsOthers(clients: number, records: number): Task<void> {
    for (let left = clients; left > 0; left--) {
      const other = this.newClient();
      for (let n = 0; n < records; n++) yield* this.write(other);
      other.close();
    }
  }

  private *interrupt(): Task<void> {
    const { process, interruption } = this;
    const { model } = this.target;
    switch (interruption) {
      case "new-owner":
        return yield* this.depose();
      case "later-records":
        yield* this.writeAsOthers(1, 10 + process.draw(30));
        return yield* this.depose();
      case "eviction":
        yield* this.writeAsOthers(writerRunsMax, 1);
        if (process.draw(2) === 0) yield* this.depose();
        return;
      case "truncation":
        yield* this.depose();
        model.truncations.push(startOf(model.lastCompleted + 1));
        yield* truncateStream(process, model.name, startOf(model.lastCompleted + 1));
        return;
      case "deletion":
      case "re-creation":
        model.isDeleted = true;
        yield* deleteStream(process, model.name);
        yield* process.sleep(settleTime);
        if (interruption === "deletion") return;
        this.target = this.newTarget();
        yield* process.store.create(model.name);
        return;
      case "apache-writer":
        yield* this.depose();
        return yield* new DirectWriters(process).writeForeign(this.target, 1 + process.draw(3));
      case "apache-lock":
        yield* this.depose();
        return yield* this.lockAsApache();
      default:
    }
  }

  /** Fences the owner and deletes its lock, so that the next one knows only what is stored. */
  private *depose(): Task<void> {
    const { process } = this;
    const { metadata, store } = process;
    const { name } = this.target.model;
    yield* attempt(name, takeOver(process, name, yield* store.read(name)));
    const parent = `${store.pathOf(name)}/lock`;
    for (const lock of yield* wait<readonly string[]>((done) => metadata.children(parent, done)))
      yield* wait<void>((done) => metadata.remove(`${parent}/${lock}`, anyVersion, done));
    yield* process.sleep(settleTime);
  }

  /** Holds the lock for a while, under a client id that looks like the address of an unreachable proxy. */
  private *lockAsApache(): Task<void> {
    const { metadata, store, clock, run } = this.process;
    const id = `${run.models.proxyAddresses[0]}0`;
    const name = `${store.pathOf(this.target.model.name)}/lock/member_${encodeURIComponent(id)}_s72057594037927936_`;
    const lock = yield* wait<string>((done) =>
      metadata.create(name, bytesOf(id), "ephemeral-sequential", done),
    );
    clock.at(clock.monotonic() + 2 * second, () => metadata.remove(lock, anyVersion, () => undefined));
  }

  private expect(what: string, result: string, expected: string): void {
    if (result === expected) return;
    const stream = `stream ${this.interruption}`;
    this.process.run.world.fail({
      checker: "resends-are-recognised",
      kind: "safety",
      message: `${stream}: ${what} ends with ${result}, not ${expected}`,
      explanation: "The stream is named after what happened between the request and its resend.",
      about: [stream],
    });
  }
}

/** Every run tries every interruption. There must be no other faults, so that the results are known exactly. */
export const streamResends: CreateService = (world) => {
  const drawn = drawSettings(world);
  const { run, roles } = new Streams(world, false, {
    ...drawn,
    config: { ...drawn.config, writerRunsMax, pendingBytesMax: 600 },
    client: defaultProxyClientLimits,
    proxy: { ...drawn.proxy, idleTimeout: undefined },
  });
  run.cluster.heal();
  const unfinished = new Set(Object.keys(interruptions) as Interruption[]);
  return {
    roles,
    restWithin: 30 * second,
    get acked() {
      return run.acked;
    },
    start: () => {
      const host = world.client();
      run.cluster.whenFormatted(host.clock, () => {
        const process = new StreamProcess(run, host);
        for (const name of unfinished)
          process.spawn(new ResendTrial(process, name).run(), () => unfinished.delete(name));
      });
    },
    finish: () => undefined,
    waitingFor: () => [...unfinished].map((name) => `the records of stream ${name} have no result`)[0],
  };
};
