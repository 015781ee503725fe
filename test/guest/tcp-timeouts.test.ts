import { expect } from "chai";
import { inProject } from "../simulate/support/project.ts";

const echo = `let open = 0;
require("net").createServer((socket) => {
  open += 1;
  socket.on("error", () => {}).on("close", () => open--).on("data", () => socket.write(String(open)));
}).listen(7);`;
const caller = 'require("net").connect(7, "server").on("error", () => {});';

/** Sends a request into an outage of the server, and returns what ends the wait and after how many seconds. */
async function requestDuringOutage(sim) {
  const { outage, seconds, isConnected = true } = sim.data;
  const connect = () => require("node:net").connect(7, "server");
  const first = connect();
  await new Promise((resolve) => first.once("data", resolve).write("greeting"));
  const partition =
    outage === "partition" ? sim.partition(["server"], ["client"]) : await sim.crash("server", "power");
  if (seconds !== undefined)
    setTimeout(() => (partition ? partition.heal() : sim.restart("server")), seconds * 1_000);
  const start = Date.now();
  const socket = isConnected ? first : connect();
  socket.write("request");
  const result = await new Promise((resolve) =>
    socket.on("data", () => resolve("answer")).on("error", ({ code }) => resolve(code)),
  );
  return [result, Math.round((Date.now() - start) / 1_000)];
}

// Source of the times: tcp(7).
describe("the timeouts of simulated TCP @slow", () => {
  const { run } = inProject({
    "echo.cjs": echo,
    "caller.cjs": `setTimeout(() => { ${caller} }, 100); setInterval(() => {}, 1e6);`,
  });
  const outcomeOf = async (data: object, faults = {}) =>
    (
      await run({
        hosts: { server: "echo.cjs" },
        client: requestDuringOutage,
        data,
        faults,
        timeoutSeconds: 1_000,
      })
    ).runs[0].value;

  it("are those of Linux", async () => {
    expect(await outcomeOf({ outage: "partition", seconds: 8 })).to.deep.equal(["answer", 8]);
    expect(await outcomeOf({ outage: "partition" })).to.deep.equal(["ETIMEDOUT", 925]);
    expect(await outcomeOf({ outage: "power", isConnected: false })).to.deep.equal(["ETIMEDOUT", 127]);
    expect(await outcomeOf({ outage: "partition" }, { "network.timeout": "3s" })).to.deep.equal([
      "ETIMEDOUT",
      3,
    ]);
  });

  it("end with a reset when a retransmission reaches a machine that has restarted", async () => {
    expect(await outcomeOf({ outage: "power", seconds: 5 })).to.deep.equal(["ECONNRESET", 6]);
  });

  it("let the peer learn after a partition that a process has died during it", async () => {
    const { runs } = await run({
      hosts: { server: "echo.cjs", caller: "caller.cjs" },
      async client(sim) {
        const socket = require("node:net").connect(7, "server");
        const countOpen = () =>
          new Promise((resolve) => socket.once("data", (text) => resolve(Number(text))).write("?"));
        const partition = sim.partition(["server"], ["caller"]);
        await sim.crash("caller");
        await sim.sleep(5_000);
        const during = await countOpen();
        partition.heal();
        await sim.sleep(1_000);
        return [during, await countOpen()];
      },
    });
    expect(runs[0].value).to.deep.equal([2, 1]);
  });
});
