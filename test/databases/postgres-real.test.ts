import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import * as path from "node:path";
import { expect } from "chai";
import { compare, comparisons } from "../simulate/postgres/comparisons.js";
import { connect } from "../simulate/postgres/sessions.js";
import { program, schema, withPostgres } from "../simulate/support/postgres.ts";
import { isFull } from "../simulate/support/scale.js";
import { freePort } from "../support/free-ports.ts";
import { projectRoot } from "../support/sources.ts";

/** The comparisons call routines on purpose, and look for no race in them. */
const accept = ["add()", "limited()", "a DO block"];

describe("a simulated PostgreSQL beside a real one @slow", function () {
  this.timeout(180_000);
  const { run } = withPostgres();
  const sessions = [];
  let server: ChildProcess;
  let port: number;
  let databases = 0;

  before(async () => {
    port = await freePort();
    const script = path.join(projectRoot, "test/backends/postgres/real-server.js");
    server = spawn(process.execPath, [script, `${port}`], { stdio: ["ignore", "pipe", "inherit"] });
    await once(server.stdout, "data");
  });
  afterEach(() => {
    for (const { client } of sessions.splice(0)) client.connection.stream.destroy();
  });
  after(() => server?.kill());

  async function onRealServer(name: string) {
    const database = `test${++databases}`;
    const open = async (options = {}) => {
      sessions.push(await connect({ host: "127.0.0.1", port, database, ...options }));
      return sessions.at(-1);
    };
    await (await open({ database: "postgres" }))(`create database ${database}`);
    await (await open())(schema);
    // The server ends all sessions and recovers when one of its processes is killed.
    return compare(name, open, ({ client }) => process.kill(client.processID, "SIGKILL"));
  }

  for (const [name, { expected }] of Object.entries(comparisons)) {
    it(name, async () => {
      expect(await onRealServer(name), "real").to.deep.equal(expected);
      const checkDeterminism = isFull || /every kind|between two/.test(name);
      const { runs } = await run({ client: program("comparisons.js"), data: name, checkDeterminism, accept });
      expect(runs[0].value, "simulated").to.deep.equal(expected);
    });
  }
});
