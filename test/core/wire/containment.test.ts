import { expect } from "chai";
import { AssertionError } from "#core/base/assert";
import { LogError } from "#core/base/errors";
import { CriticalError, contain, critical } from "#core/wire/containment";
import { WireStream } from "#core/wire/wire-stream";

const nothing = (): void => undefined;
const twoFrames = Uint8Array.of(0, 0, 0, 1, 1, 0, 0, 0, 1, 2);
const raise = (error: unknown) => (): never => {
  throw error;
};

/** An accepted connection without a network. */
function accepted(events: (stream: WireStream) => object, { reports = true } = {}) {
  const seen = { reported: [] as unknown[], closed: [] as string[], pipeClosed: false };
  const close = (): void => {
    seen.pipeClosed = true;
  };
  const idle = {
    end: nothing,
    reset: nothing,
    pause: nothing,
    resume: nothing,
    soon: nothing,
    turn: nothing,
  };
  const stream = new WireStream({ ...idle, write: () => true, close }, true, {
    protocol: { name: "test", frameBytesMax: 10, firstFrameBytesMax: 10, words: ["ruok"] },
    remote: { host: "127.0.0.1", port: 1, isLoopback: true },
    limits: { bufferBytesMax: 100, bufferFramesMax: 10 },
    contained: reports ? (error) => void seen.reported.push(error) : undefined,
  });
  const closed = (reason: string): void => void seen.closed.push(reason);
  stream.accept({ frame: nothing, drained: nothing, ended: nothing, closed, ...events(stream) });
  return { stream, seen };
}

describe("an exception while a client is served", () => {
  const bug = new TypeError("a bug");
  const triggers = {
    frame: (stream: WireStream) => stream.receive(twoFrames),
    word: (stream: WireStream) => stream.receive(new TextEncoder().encode("ruok")),
    ended: (stream: WireStream) => stream.ended(),
  };

  for (const [event, trigger] of Object.entries(triggers))
    it(`in the event "${event}" is reported once and closes the connection`, () => {
      const { stream, seen } = accepted(() => ({ [event]: raise(bug) }));
      trigger(stream);
      expect(seen).to.deep.equal({ reported: [bug], closed: ["protocol"], pipeClosed: true });
    });

  it("fails one request only, where the protocol can answer with an error", () => {
    const answers: string[] = [];
    const { stream, seen } = accepted((connection) => ({
      frame: ([id]: Uint8Array) =>
        contain(connection, id === 1 ? raise(bug) : () => answers.push("ok"), () => answers.push("error")),
    }));
    stream.receive(twoFrames);
    expect(answers).to.deep.equal(["error", "ok"]);
    expect(seen).to.deep.equal({ reported: [bug], closed: [], pipeClosed: false });
  });

  it("stops the process when an invariant is broken or state is half changed", () => {
    const fatal = [
      [raise(new AssertionError("only logged entries commit")), AssertionError],
      [raise(new LogError("program-failed", "at entry 1")), LogError],
      [() => critical("applying an entry", raise(bug)), CriticalError],
    ] as const;
    for (const [handle, type] of fatal) {
      const { stream, seen } = accepted((connection) => ({
        frame: () => contain(connection, handle, nothing),
      }));
      expect(() => stream.receive(twoFrames)).to.throw(type);
      expect(seen.reported).to.deep.equal([]);
    }
  });

  it("is rethrown where nothing logs it, as in the simulator", () => {
    const events = (connection: WireStream) => ({ frame: () => contain(connection, raise(bug), nothing) });
    expect(() => accepted(events, { reports: false }).stream.receive(twoFrames)).to.throw(bug);
  });
});
