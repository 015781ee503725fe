import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import * as readline from "node:readline";
import { promisify } from "node:util";
import { expect } from "chai";
import { freePortRange } from "#harness/free-ports";
import { portCount } from "#prod/platform/process/hosts";
import { simulate } from "#simulate/simulate";
import { projectRoot } from "../support/sources.ts";

const program = path.join(projectRoot, "dist/cli/quorumlog.js");
const preload = (source: string): string => `--import=data:text/javascript,${encodeURIComponent(source)}`;
/** Windows cannot send a signal to a process, so the end of its input stands for Ctrl-C. */
const interruptOnEnd = preload('process.stdin.on("end", () => process.emit("SIGINT", "SIGINT")).resume()');

/** What a user does first. `npm run test:platform` runs it on each system; Linux emulates the other two. */
describe("a first session @slow", function () {
  this.timeout(300_000);
  let root: string;
  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog é and a name as long as on macOS "));
  });
  afterEach(() => fs.rmSync(root, { recursive: true, maxRetries: 5 }));

  for (const system of process.platform === "linux" ? ["darwin", "win32"] : [process.platform])
    it(`${system}: quorumlog dev serves every client, and stops each server gracefully`, async () => {
      // Node's own modules must see the real system.
      const emulation = `import "node:net"; import "node:os"; import "node:child_process"; process.stdout; process.stderr;
        Object.defineProperty(process, "platform", { value: "${system}" });`;
      const env = { ...process.env, NODE_OPTIONS: preload(emulation), TMPDIR: root };
      const port = `${await freePortRange(portCount)}`;
      const node = [
        process.execPath,
        interruptOnEnd,
        program,
        "dev",
        "log",
        "streams",
        "brokers",
        "--json",
        "--data",
        root,
        "--base-port",
        port,
      ];
      const [command, ...args] =
        system === "darwin" ? ["sh", "-c", 'ulimit -n 256 && exec "$@"', "sh", ...node] : node;
      const dev = spawn(command, args, { env, stdio: ["pipe", "pipe", "inherit"] });
      const exited = once(dev, "exit");
      const [line] = await Promise.race([once(readline.createInterface(dev.stdout), "line"), exited]);
      const ready = JSON.parse(line);
      try {
        expect(ready).to.have.property("event", "ready");
        const options = { env: { ...env, ...ready.environment, QUORUMLOG_TIMEOUT: "60s" } };
        const run = async (words: string) =>
          (await promisify(execFile)(process.execPath, [program, ...words.split(" ")], options)).stdout;
        for (const words of [
          "log append one",
          "stream create s",
          "stream append s two",
          "topic create t",
          "topic send t three",
        ])
          await run(words);
        expect(await run("log tail")).to.include("one");
        expect(await run("stream tail s")).to.include("two");
        expect(await run("topic tail t")).to.include("three");
        expect(await (await fetch(ready.console)).text()).to.include("quorumlog");
      } finally {
        dev.stdin.end();
        await exited;
      }
      expect(dev.exitCode).to.equal(0);
      const reason = system === "win32" ? "requested by the parent process" : "SIGTERM";
      for (const { log } of ready.services)
        expect(fs.readFileSync(log, "utf8"), log).to.match(new RegExp(`${reason}: stopping.*stopped`, "s"));
    });

  it("simulate runs a project with CRLF line ends on Linux hosts, and repeats each run", async () => {
    const files = {
      "package.json": '{ "type": "module" }',
      "node_modules/greeting/text.txt": "hello",
      "node_modules/greeting/index.js": `const { join } = require("node:path");
        module.exports = require("node:fs").readFileSync(require.resolve(join(__dirname, "text.txt")), "utf8");`,
      "server.ts": `import * as fs from "node:fs/promises";
        import { createServer } from "node:http";
        import greeting from "greeting";
        console.log(crypto.randomUUID(), String(globalThis.Temporal?.Now.instant()), Buffer.from("a").byteOffset);
        const { type } = JSON.parse(await fs.readFile(new URL("package.json", import.meta.url), "utf8"));
        await fs.writeFile("note", [greeting, type, process.platform, process.cwd(), process.getuid()].join(" "));
        await fs.open("note", fs.constants.O_DIRECTORY).catch(({ code }) => fs.appendFile("note", " " + code));
        createServer(async (_, response) => response.end(await fs.readFile("note"))).listen(80);`,
    };
    for (const [name, text] of Object.entries(files)) {
      fs.mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
      fs.writeFileSync(path.join(root, name), text.replaceAll("\n", "\r\n"));
    }
    const responses = new Set();
    await simulate({
      root,
      hosts: { a: "./server.ts" },
      seeds: 2,
      checkDeterminism: true,
      client: async (sim) => {
        await sim.sleep(1_000);
        return (await fetch("http://a/")).text();
      },
      check: (text) => void responses.add(text),
    });
    expect([...responses]).to.deep.equal(["hello module linux /srv 1000 ENOTDIR"]);
  });
});
