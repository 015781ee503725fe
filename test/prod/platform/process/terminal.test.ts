import { Writable } from "node:stream";
import { expect } from "chai";
import * as fc from "fast-check";
import { controlSequence, guardTerminal, unguarded } from "#prod/platform/process/terminal";
import { makeLogger } from "#prod/runtime/logging/logging";

function output(isTTY: boolean) {
  const chunks: Buffer[] = [];
  const write = (chunk: Buffer, _: string, done: () => void): void => {
    chunks.push(chunk);
    done();
  };
  const stream = Object.assign(new Writable({ write }), { isTTY });
  guardTerminal(stream);
  return { stream, written: (): Buffer => Buffer.concat(chunks) };
}

const hostile = "a\x1b[2J\x1b]0;title\x07\r\x9b31m\u202eb";

describe("the guard of a terminal", () => {
  it("shows control characters as text, and keeps lines and tabs", () => {
    const { stream, written } = output(true);
    stream.write(`${hostile}\tä\n`);
    expect(`${written()}`).to.equal("a\\u001b[2J\\u001b]0;title\\u0007\\r\\u009b31m\\u202eb\tä\n");
  });

  it("lets no bytes control a terminal however they are split, and leaves a pipe byte-exact", async () => {
    const bytes = fc.array(fc.oneof(fc.nat(255), fc.constantFrom(0x1b, 0xc2, 0x9b))).map(Buffer.from);
    await fc.assert(
      fc.property(fc.array(bytes), (chunks) => {
        const [terminal, pipe] = [output(true), output(false)];
        for (const chunk of chunks) for (const { stream } of [terminal, pipe]) stream.write(chunk);
        expect(`${terminal.written()}`).not.to.match(/(?![\n\t])\p{Cc}/u);
        expect(pipe.written().equals(Buffer.concat(chunks))).to.equal(true);
      }),
    );
  });

  it("passes our own sequences, but not the same ones in data", () => {
    const { stream, written } = output(true);
    stream.write(`${controlSequence(stream, "\r\x1b[31m")}\x1b[31m`);
    unguarded(stream).write("\x1b[K");
    expect(`${written()}`).to.equal("\r\x1b[31m\\u001b[31m\x1b[K");
  });

  it("is not needed for the log of a server, whose JSON escapes them all", () => {
    let line = "";
    makeLogger("info", { write: (text) => (line += text) }).info(hostile);
    expect(line).to.match(/^[ -~]+\n$/);
    expect(JSON.parse(line).msg).to.equal(hostile);
  });
});
