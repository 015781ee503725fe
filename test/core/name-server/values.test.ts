import { expect } from "chai";
import * as fc from "fast-check";
import { requests, responseCodes } from "#core/broker/protocol/codes";
import { DiskFault } from "#core/io/disk";
import { NameServer } from "#core/name-server/name-server";
import { valueRequestsMax } from "#core/name-server/name-server-values";
import { MemoryDisk } from "../../soak/storage/memory-disk.ts";
import { RemotingPeer } from "../broker/support/remoting-peer.ts";

const file = "names/kvConfig.json";

function start(disk: MemoryDisk | undefined) {
  const values = disk && { disk, directory: "names", name: "kvConfig.json" };
  const service = new NameServer({ clock: { monotonic: () => 0 }, values });
  const peer = new RemotingPeer((connection) => service.accept(connection));
  const post = (code: number, key: string, value?: string): number =>
    peer.post(code, { namespace: "n", key, ...(value && { value }) });
  const ask = (...request: Parameters<typeof post>) => {
    const id = post(...request);
    disk?.run();
    return peer.answers.get(id);
  };
  return {
    peer,
    post,
    ask,
    put: (key: string, value: string) => ask(requests.putValue, key, value),
    get: (key: string) => ask(requests.getValue, key).fields.value,
  };
}

describe("the key-value pairs of a name server", () => {
  it("survive a power loss at any moment once they are acknowledged", async () => {
    const change = fc.tuple(fc.constantFrom("a", "1", "__proto__"), fc.boolean());
    await fc.assert(
      fc.property(
        fc.array(change, { maxLength: 5 }),
        fc.array(fc.nat(), { minLength: 8 }),
        (changes, choices) => {
          const disk = new MemoryDisk();
          const { peer, post } = start(disk);
          const sent = changes.map(([key, isPut], n) => {
            const value = isPut ? `value ${n}` : undefined;
            return { key, value, id: post(isPut ? requests.putValue : requests.deleteValue, key, value) };
          });
          const isAcknowledged = ({ id }) => peer.answers.get(id)?.code === responseCodes.success;
          let draws = 0;
          while (disk.step()) {
            const restarted = start(disk.crashed((count) => choices[draws++ % choices.length] % count));
            for (const [key, ofKey] of Map.groupBy(sent, (one) => one.key)) {
              const possible = [undefined, ...ofKey.map(({ value }) => value)];
              const { code, fields } = restarted.ask(requests.getValue, key);
              expect(code).to.be.oneOf([responseCodes.success, responseCodes.notFound]);
              expect(possible.slice(ofKey.findLastIndex(isAcknowledged) + 1)).to.include(fields.value);
            }
          }
          expect(sent.every(isAcknowledged)).to.equal(true);
        },
      ),
    );
  });

  it("are refused without a file or on a full disk, and unknown after a failed sync", () => {
    expect(start(undefined).put("a", "1").remark).to.include("set kvConfigPath");
    const disk = new MemoryDisk();
    const { put, get } = start(disk);
    put("a", "1");
    disk.capacityBytes = disk.usedBytes;
    expect([put("a", "2").code, get("a")]).to.deep.equal([responseCodes.systemError, "1"]);
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    disk.fault = ({ kind }) => (kind === "sync-directory" ? new DiskFault("io", "EIO") : undefined);
    expect(put("a", "3").fields).to.deep.equal({ outcome: "unknown" });
  });

  it("are read from RocketMQ's file, and kept if two name servers share one", () => {
    const disk = new MemoryDisk();
    disk.putFile(file, Buffer.from('{"configTable":{"n":{"old":"0"}}}'));
    const [first, second] = [start(disk), start(disk)];
    expect([first.get("old"), second.get("old")]).to.deep.equal(["0", "0"]);
    first.put("a", "1");
    second.put("b", "2");
    expect(["old", "a", "b"].map(start(disk).get)).to.deep.equal(["0", "1", "2"]);
  });

  it("are not replaced by a misreading of a file that is not UTF-8", () => {
    const disk = new MemoryDisk();
    const bytes = Buffer.from('{"configTable":{"n":{"old":"größe"}}}', "latin1");
    disk.putFile(file, bytes);
    const { code, remark } = start(disk).put("a", "1");
    expect(code).to.equal(responseCodes.systemError);
    expect(remark).to.include("UTF-8");
    expect([...disk.content(file)]).to.deep.equal([...bytes]);
  });

  it("are neither served from a corrupt file nor written over it", () => {
    const disk = new MemoryDisk();
    start(disk).put("a", "1");
    for (let offset = 0; offset < disk.content(file).length; offset++) {
      const corrupt = disk.killed();
      corrupt.flip(file, offset);
      const { ask, put } = start(corrupt);
      const { code, fields } = ask(requests.getValue, "a");
      // The checksum also holds if the name of the field `version` is what changed.
      if (code === responseCodes.success) expect(fields.value).to.equal("1");
      else expect([code, put("b", "2").code]).to.deep.equal(Array(2).fill(responseCodes.systemError));
    }
  });

  it("are limited in size, and in the requests that wait for the disk @slow", () => {
    const { peer, post, ask, put } = start(new MemoryDisk());
    const fill = (key: number): number => put(`${key}`, "x".repeat(32_000)).code;
    expect(Array.from({ length: 66 }, (_, key) => fill(key)).indexOf(1)).to.equal(65);
    ask(requests.deleteValue, "0");
    expect([fill(65), ask(requests.getValue, "0").code]).to.deep.equal([0, 22]);
    const ids = Array.from({ length: valueRequestsMax + 1 }, () => post(requests.deleteValue, "1"));
    expect(ids.flatMap((id) => peer.answers.get(id)?.code ?? [])).to.deep.equal([responseCodes.systemBusy]);
  });
});
