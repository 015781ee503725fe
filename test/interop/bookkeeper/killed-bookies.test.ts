import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { ApacheDriver } from "#harness/servers/apache-driver";
import { requireJava } from "../support/java.ts";
import { apacheClient, type InteropClient, ourClient } from "./interop-client.ts";
import { apacheBookies, type KillableBookies, ourBookies } from "./killable-bookies.ts";

const numbers = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, at) => `${at}`.padEnd(10, "."));

interface Pair {
  readonly title: string;
  readonly bookies: (directory: string) => Promise<KillableBookies>;
  readonly client: (bookies: KillableBookies) => Promise<InteropClient>;
}

const pairs: readonly Pair[] = [
  {
    title: "Apache's client on our bookies",
    bookies: ourBookies,
    client: async (bookies) => apacheClient(bookies, await ApacheDriver.start()),
  },
  { title: "our client on Apache's bookies", bookies: apacheBookies, client: async (on) => ourClient(on) },
];

for (const { title, bookies: start, client: connect } of pairs)
  describe(`interop: ${title} @slow`, () => {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-interop-"));
    let bookies: KillableBookies;
    let writer: InteropClient;
    let reader: InteropClient;
    let kept = 0n;

    requireJava("test/interop/bookkeeper");
    before(async () => {
      bookies = await start(directory);
      [writer, reader] = await Promise.all([connect(bookies), connect(bookies)]);
    });
    after(async () => {
      await writer?.close();
      await reader?.close();
      await bookies?.stop();
      fs.rmSync(directory, { recursive: true, force: true });
    });

    it("appends while a bookie is killed, and a reader follows", async () => {
      kept = await writer.create();
      await writer.append(kept, 0, 30);
      const tail = reader.tail(kept, 60);
      await bookies.kill(0);
      await writer.append(kept, 30, 30);
      // Each entry carries the last add confirmed, so one more entry makes the earlier ones readable.
      await writer.append(kept, 60, 1);
      expect(await tail).to.deep.equal(numbers(60));
      await bookies.start(0);
    });

    it("recovers a ledger without one of its bookies, and fences its writer", async () => {
      await bookies.kill(1);
      expect(await reader.recover(kept)).to.deep.equal(numbers(61));
      const refused = await writer.append(kept, 61, 1).catch((error: unknown) => error);
      expect(`${refused}`).to.match(/fenced|recovered/i);
      await bookies.start(1);
    });

    it("reads the whole ledger after all bookies were killed, and deletes it", async () => {
      const all = Array.from({ length: bookies.count }, (_, at) => at);
      for (const at of all) await bookies.kill(at);
      await Promise.all(all.map((at) => bookies.start(at)));
      expect(await reader.recover(kept)).to.deep.equal(numbers(61));
      const next = await writer.create();
      await writer.append(next, 0, 10);
      expect(await reader.recover(next)).to.deep.equal(numbers(10));
      await writer.remove(kept);
      const gone = await reader.recover(kept).catch((error: unknown) => error);
      expect(`${gone}`).to.match(/no.?such.?ledger|there is no ledger|ledger \d+ does not exist/i);
    });
  });
