import { EventEmitter } from "node:events";
import { status } from "@grpc/grpc-js";
import { expect } from "chai";
import { type FaultCode, LogError } from "#core/base/errors";
import type { Done } from "#core/base/task";
import { second } from "#core/base/units";
import type { Clock } from "#core/io/clock";
import type { Node } from "#core/node/node";
import { ReadBudget } from "#core/node/read-throttle";
import type { TailRequest, TailResponse } from "#core/node/reads";
import { LogService } from "#prod/runtime/grpc/log-service";

const nothing: Omit<TailResponse, "next"> = { commitIndex: 6, entries: [] };

/** A tail that follows the only group from index 7, on a node whose responses the test controls. */
class Followed extends EventEmitter {
  readonly request = { group: "", from: 7, follow: true };
  readonly written: object[] = [];
  readonly froms: number[] = [];
  now = 0;
  ended: { readonly code: status; readonly details: string } | undefined;
  private waiting: Done<TailResponse> | undefined;
  private paused: (() => void) | undefined;

  constructor() {
    super();
    this.on("error", (error) => {
      this.ended = error;
    });
    const group = {
      leader: "",
      groupConfig: {},
      tail: (request: TailRequest, done: Done<TailResponse>) => {
        this.froms.push(request.from);
        this.waiting = done;
      },
    };
    const turns = { enter: () => undefined, now: () => this.now };
    const node = {
      groups: new Map([["g", group]]),
      takePlace: () => () => undefined,
      readTurns: new ReadBudget({ soon: (act: () => void) => act() } as unknown as Clock),
      config: { limits: { connectionAnswerBytesMax: 32 * 1_024 * 1_024 } },
    } as unknown as Node;
    const service = new LogService(
      () => node,
      turns,
      () => true,
      (then) => {
        this.paused = then;
      },
    );
    service.connected(this.getPeer(), () => 0);
    (service.handlers["Tail"] as unknown as (call: this) => void)(this);
  }

  getPeer(): string {
    return "127.0.0.1:1";
  }

  sendMetadata(): void {}

  write(message: object): void {
    this.written.push(message);
  }

  private take(): Done<TailResponse> {
    const { waiting } = this;
    this.waiting = undefined;
    if (waiting === undefined) throw new Error("the node was not asked");
    return waiting;
  }

  refuse(code: FaultCode): this {
    this.take()(new LogError(code, "it knows no leader"), undefined as never);
    return this;
  }

  /** Ends its pause, `later` after the refusal. */
  again(later: number): this {
    this.now += later;
    const { paused } = this;
    this.paused = undefined;
    paused?.();
    return this;
  }

  async answer(next: number): Promise<this> {
    this.take()(undefined, { ...nothing, next });
    await new Promise(setImmediate);
    return this;
  }
}

describe("a following tail over gRPC", () => {
  it("survives an election, and another one later", async () => {
    const call = new Followed();
    call.refuse("unavailable").again(1 * second);
    await call.answer(8);
    expect(call.ended).to.equal(undefined);
    call.now += 60 * second;
    call
      .refuse("unavailable")
      .again(3 * second)
      .refuse("unavailable")
      .again(0);
    await call.answer(9);
    expect(call.ended).to.equal(undefined);
    expect(call.froms).to.deep.equal([7, 7, 8, 8, 8, 9]);
  });

  it("ends with UNAVAILABLE when the node stays unavailable for several seconds", () => {
    const call = new Followed();
    call
      .refuse("unavailable")
      .again(3 * second)
      .refuse("unavailable")
      .again(2 * second);
    expect(call.ended).to.equal(undefined);
    call.refuse("unavailable");
    expect(call.ended).to.include({ code: status.UNAVAILABLE, details: "it knows no leader" });
    expect(call.written).to.deep.equal([]);
  });

  it("ends immediately on any other error", () => {
    expect(new Followed().refuse("stopping").ended?.code).to.equal(status.UNAVAILABLE);
    expect(new Followed().refuse("pending-full").ended?.code).to.equal(status.RESOURCE_EXHAUSTED);
  });

  it("sends no more requests once it is cancelled", () => {
    const call = new Followed().refuse("unavailable");
    call.emit("cancelled");
    call.again(1 * second);
    expect(call.froms).to.deep.equal([7]);
  });
});
