import { expect } from "chai";
import type { Metadata } from "#core/io/metadata";
import { waitForMetadata } from "#prod/clients/metadata/wait-for-metadata";

const asked = (exists: (path: string, done: (error: Error | undefined) => void) => void): Metadata =>
  ({ exists }) as unknown as Metadata;

describe("waiting for a metadata server", () => {
  it("fails at its deadline, even with a call still pending", async () => {
    const error = await waitForMetadata(
      asked(() => undefined),
      "host:1",
      1,
    ).catch((fault: unknown) => fault);
    expect(error).to.include({ code: "unavailable", message: "no metadata server responds at host:1" });
  });

  it("is reported only once it takes a long time", async () => {
    const lines: string[] = [];
    const tell = (line: string): void => void lines.push(line);
    const prompt = asked((_path, done) => setImmediate(done, undefined));
    await waitForMetadata(prompt, "host:1", 60_000, tell, 60_000);
    expect(lines).to.deep.equal([]);
    const slow = asked((_path, done) => setTimeout(done, 60, undefined));
    await waitForMetadata(slow, "host:1", 60_000, tell, 5);
    expect(lines).to.deep.equal(["waiting for a metadata server at host:1"]);
  });

  it("retries until a server responds", async () => {
    let calls = 0;
    const metadata = asked((_path, done) => {
      calls += 1;
      setImmediate(done, calls < 3 ? new Error("connection lost") : undefined);
    });
    await waitForMetadata(metadata, "host:1", 60_000);
    expect(calls).to.equal(3);
  });
});
