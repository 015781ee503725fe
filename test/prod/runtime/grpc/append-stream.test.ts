import { EventEmitter } from "node:events";
import { expect } from "chai";
import { LogError } from "#core/base/errors";
import type { Done } from "#core/base/task";
import type { AppendBatch } from "#core/commitlog/admission";
import { defaultCommitLogLimits } from "#core/commitlog/limits";
import type { Group } from "#core/node/group";
import type { Appended } from "#core/node/proposals";
import { AppendStream, type Arrival } from "#prod/runtime/grpc/append-stream";

/** A stream, and a leader whose responses the test controls. */
class Streamed extends EventEmitter {
  readonly written: object[] = [];
  readonly appends: number[] = [];
  done: Done<Appended> = () => undefined;
  again: () => void = () => undefined;
  failed: Error | undefined;
  private readonly group = {
    commitLogLimits: { ...defaultCommitLogLimits, appendRecordBytesMax: 10 * 49 },
    append: ({ bodies }: AppendBatch, done: Done<Appended>) => {
      this.appends.push(bodies.length);
      this.done = done;
    },
  } as unknown as Group;
  private readonly stream = new AppendStream({
    call: this as never,
    taken: () => undefined,
    fail: (error) => {
      this.failed = error;
    },
    pause: (then) => {
      this.again = then;
    },
  });

  write(message: object): boolean {
    this.written.push(message);
    return true;
  }
  pause(): void {}
  resume(): void {}
  end(): void {}

  arrive(entries: number): this {
    const bodies = Array.from({ length: entries }, () => new Uint8Array(1));
    const arrival: Arrival = { group: this.group, bodies, bytes: entries, error: undefined };
    this.stream.arrived(arrival);
    return this;
  }
}

describe("a stream of appends over gRPC", () => {
  it("batches messages that arrive during an append, and answers each one", () => {
    const call = new Streamed().arrive(1).arrive(2).arrive(1);
    call.done(undefined, { term: 1, indexes: [5] });
    call.done(undefined, { term: 1, indexes: [6, 7, 8] });
    expect(call.appends).to.deep.equal([1, 3]);
    expect(call.written).to.deep.equal([
      { term: 1, indexes: [5] },
      { term: 1, indexes: [6, 7] },
      { term: 1, indexes: [8] },
    ]);
  });

  it("batches no more than the leader may have uncommitted", () => {
    const call = new Streamed().arrive(1).arrive(6).arrive(4).arrive(1);
    call.done(undefined, { term: 1, indexes: [5] });
    expect(call.appends).to.deep.equal([1, 10]);
  });

  it("retries while the leader's queue is full, and appends nothing else first", () => {
    const call = new Streamed().arrive(2).arrive(1);
    call.done(new LogError("pending-full", "no room"), undefined as never);
    expect(call.appends).to.deep.equal([2]);
    call.again();
    expect(call.appends).to.deep.equal([2, 2]);
    expect(call.failed).to.equal(undefined);
  });

  it("appends nothing after a rejected message", () => {
    const call = new Streamed().arrive(1).arrive(0).arrive(1);
    call.done(undefined, { term: 1, indexes: [5] });
    expect(call.appends).to.deep.equal([1, 0]);
    call.done(new LogError("malformed-frame", "an append without an entry"), undefined as never);
    expect(call.appends).to.deep.equal([1, 0]);
    expect(call.failed).to.be.instanceOf(LogError);
  });
});
