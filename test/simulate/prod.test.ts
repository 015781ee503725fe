import { crc32 } from "node:zlib";
import { expect } from "chai";
import { simulate } from "quorumlog/simulate";
import { isFull } from "./support/scale.js";
import { simulateWithFault } from "./support/with-fault.js";

/** The compiled scenario, because simulated processes run JavaScript. */
async function scenario(name) {
  return (await import(`../../dist/scenarios/prod/${name}.js`)).simulation;
}

const acknowledged = ({ appends }) => appends.filter(({ outcome }) => outcome === "acknowledged").length;

describe("the real commands and clients", () => {
  it("keep a log's acknowledged entries through faults", async () => {
    if (isFull) await simulate({ ...(await scenario("log")), seeds: 50 });
    const { runs } = await simulateWithFault("crash", await scenario("log"));
    expect(acknowledged(runs[0].value)).to.be.above(4_096);
    // A restarted node probes the Unix socket of its stale lock, which has no port.
    for (const { text = "" } of runs[0].timeline) expect(text).to.not.contain("connect to 127.0.0.1");
  });

  for (const limit of [
    "--uncommitted-bytes-max=65536",
    "--uncommitted-entries-max=100",
    "--pending-append-bytes-max=65536",
  ]) {
    it(`accept many small appends with ${limit}`, async () => {
      const { entry, args } = (await scenario("log")).hosts.n0;
      await simulate({
        hosts: { n0: { entry, args: [...args, "--peers=n0-n0:40911", limit] } },
        seed: 1,
        shrink: false,
        async client() {
          const { LogClient } = await import("../../dist/prod/clients/log/log-client.js");
          const client = new LogClient({ peers: "n0-n0:40911" });
          await Promise.all(Array.from({ length: 1_024 }, () => client.append("x")));
          for await (const _ of client.appendAll(Array(1_024).fill("x".repeat(100))));
        },
      });
    });
  }

  it("compute checksums in WebAssembly", async () => {
    const { entry, args } = (await scenario("log")).hosts.n0;
    const { runs } = await simulate({
      hosts: { n0: { entry, args: [...args, "--peers=n0-n0:40911"] } },
      seed: 1,
      shrink: false,
      async client() {
        const { loadSimdCrc } = await import("../../dist/prod/platform/ports/simd-crc.js");
        const bytes = new Uint8Array(5_000).fill(7);
        return ~loadSimdCrc().crc32(-1, bytes, 0, bytes.length) >>> 0;
      },
    });
    expect(runs[0].value).to.equal(crc32(new Uint8Array(5_000).fill(7)));
  });

  it("restore a backup after power losses", async () => {
    const { runs } = await simulateWithFault("power-loss", { ...(await scenario("backup")), seconds: 2 });
    expect(runs[0].value.restored[0].acknowledged).to.not.have.length(0);
  });

  it("keep the acknowledged records of streams and ledgers through faults", async () => {
    const { runs } = await simulateWithFault("crash", { ...(await scenario("streams")), seconds: 5 });
    expect(runs[0].value.map(acknowledged).filter((count) => count > 0)).to.have.length.above(2);
  });
});
