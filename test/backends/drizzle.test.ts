/** Drizzle 0.45.4 sends BEGIN outside its `try`, so a connection that breaks then never returns to the pool. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { postgres, simulate } from "../../dist/simulate/simulate.js";

const root = fileURLToPath(new URL(".", import.meta.url));
const service = "postgres/drizzle-service.js";

describe("Drizzle leaks a pooled connection", () => {
  const cleanUps: (() => void)[] = [];
  after(() => {
    for (const cleanUp of cleanUps) cleanUp();
  });

  /** @returns the first line that the program prints. */
  async function start(program: string, env = {}): Promise<string> {
    const child = spawn(process.execPath, [root + program], {
      env: { ...process.env, ...env },
      stdio: ["ignore", "pipe", "inherit"],
    });
    cleanUps.push(() => child.kill());
    return String(await once(child.stdout, "data")).trim();
  }

  it("in a simulation with random resets", async () => {
    const borrowed = async (faults) => {
      const { runs } = await simulate({
        root,
        hosts: { app: service, db: postgres() },
        env: { DATABASE_URL: "postgres://app@db/app" },
        faults,
        seeds: 3,
        async client(sim) {
          await sim.clients(1, () =>
            fetch("http://app/", { signal: AbortSignal.timeout(1_000) }).catch(() => {}),
          );
          await sim.sleep(60_000);
          return sim.retry((signal) => fetch("http://app/borrowed", { signal }));
        },
      });
      return runs.map(({ value }) => Number(value));
    };
    expect(await borrowed({})).to.deep.equal([0, 0, 0]);
    expect(await borrowed({ "network.reset": 0.03 })).to.include(1);
  });

  it("with real processes, if the reset hits BEGIN", async () => {
    const socketPath = await start("postgres/real-server.js");
    let resetAt: string | undefined;
    const proxy = createServer((client) => {
      const server = connect(socketPath).on("error", () => client.destroy());
      server
        .pipe(client)
        .on("error", () => {})
        .on("close", () => server.destroy());
      client.on("data", (bytes) =>
        resetAt && bytes.includes(resetAt) ? client.resetAndDestroy() : server.write(bytes),
      );
    }).listen(0, "127.0.0.1");
    cleanUps.push(() => proxy.close());
    await once(proxy, "listening");
    const DATABASE_URL = `postgres://postgres@127.0.0.1:${proxy.address().port}/postgres`;
    const url = `http://127.0.0.1:${await start(service, { DATABASE_URL, HOST: "127.0.0.1", PORT: "0" })}`;
    const results = [];
    for (resetAt of ["commit", undefined, "begin", undefined])
      results.push([(await fetch(url)).status, await (await fetch(`${url}/borrowed`)).json()]);
    expect(results).to.deep.equal([
      [500, 0],
      [200, 0],
      [500, 1],
      [500, 1],
    ]);
  });
});
