import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as net from "node:net";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { DiskFault } from "#core/io/disk";
import { checkUnlocked, lockDirectory } from "#prod/platform/ports/lock";
import { needsUnix, skipLoudly } from "../../../support/skip.ts";

/** Private network, PID and host name namespaces, as in a container. */
const container = ["unshare", "-r", "-n", "-u", "-p", "-f", "--kill-child", "--mount-proc"];

const holder = (pid?: number): string =>
  process.platform === "win32" ? "another process" : `process ${pid}`;

describe("the lock of a directory", () => {
  let root: string;
  const holders: ChildProcess[] = [];

  beforeEach(() => {
    // Longer than the path of a socket may be.
    root = path.join(fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-lock-")), "x".repeat(100));
    fs.mkdirSync(root);
  });
  afterEach(async () => {
    for (const child of holders.splice(0)) await kill(child);
    fs.rmSync(path.dirname(root), { recursive: true, force: true });
  });

  const kill = async (child: ChildProcess): Promise<void> => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    child.kill("SIGKILL");
    await once(child, "exit");
  };

  /** Locks the directory in another process and waits for its output: `held`, or the reason for failure. */
  const hold = async (prefix: readonly string[] = []): Promise<{ child: ChildProcess; said: string }> => {
    const script = path.join(import.meta.dirname, "../../support/hold-lock.ts");
    const [command = "", ...rest] = [...prefix, process.execPath, ...process.execArgv, script, root];
    const child = spawn(command, rest, { stdio: ["ignore", "pipe", "inherit"] });
    holders.push(child);
    const [output] = await once(child.stdout as NodeJS.ReadableStream, "data");
    return { child, said: String(output).trim() };
  };
  const refusal = async (): Promise<DiskFault> => {
    const error = await lockDirectory(root).then(
      () => undefined,
      (thrown: unknown) => thrown,
    );
    expect(error).to.be.instanceOf(DiskFault);
    expect((error as DiskFault).code).to.equal("locked");
    return error as DiskFault;
  };

  it("is refused to a second caller in the same process, and free again once released", async () => {
    const first = await lockDirectory(root);
    expect((await refusal()).message).to.match(new RegExp(`in use by ${holder(process.pid)}$`));
    await first.release();
    await (await lockDirectory(root)).release();
    expect(fs.readdirSync(root)).to.deep.equal([]);
  });

  it("is refused, by pid, while another process holds it, and free once that is killed", async () => {
    const { child, said: output } = await hold();
    expect(output).to.equal("held");
    expect((await refusal()).message).to.contain(`in use by ${holder(child.pid)}`);
    await kill(child);
    await (await lockDirectory(root)).release();
    expect(fs.readdirSync(root)).to.deep.equal([]);
  });

  it("is refused while a process holds it that has been stopped and cannot answer @slow", async function () {
    needsUnix(this, "SIGSTOP");
    const { child } = await hold();
    child.kill("SIGSTOP");
    expect((await refusal()).message).to.contain("a process that does not respond");
  });

  it("is refused in another container, where the holder's pid and network are not visible @slow", async function () {
    if (spawnSync(container[0] as string, [...container.slice(1), "true"]).status !== 0)
      skipLoudly(this, "this user cannot create namespaces");
    const mine = await lockDirectory(root);
    const { said: output } = await hold(container);
    expect(output).to.contain(`in use by process ${process.pid}`);
    await mine.release();
    expect((await hold(container)).said).to.equal("held");
    await refusal();
  });

  it("is granted to exactly one of many concurrent contenders @slow", async () => {
    for (let round = 0; round < 5; round += 1) {
      const answers = await Promise.allSettled(Array.from({ length: 8 }, () => lockDirectory(root)));
      const held = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
      expect(held).to.have.length(1);
      await held[0]?.release();
    }
  });

  it("waits for a slow contender that has priority, without claiming again meanwhile @slow", async function () {
    needsUnix(this, "socket files");
    const slow = "quorumlog-0000000000000000.lock";
    const claims = new Set<string>();
    const server = net.createServer((socket) => {
      for (const name of fs.readdirSync(root)) if (name !== slow) claims.add(name);
      socket.on("error", () => undefined).end("asks 1 elsewhere");
    });
    const at = path.join(path.dirname(root), "socket");
    await once(server.listen(at), "listening");
    fs.renameSync(at, path.join(root, slow));
    // Longer than an unresponsive contender is given.
    setTimeout(() => server.close(), 3_300);
    await (await lockDirectory(root)).release();
    expect([...claims]).to.have.length(1);
  });

  it("is visible to a read-only process for as long as it is held @slow", async () => {
    await checkUnlocked(root);
    const { child } = await hold();
    const held = await checkUnlocked(root).catch((error: DiskFault) => error);
    expect(held).to.be.instanceOf(DiskFault).with.property("code", "locked");
    await kill(child);
    const names = fs.readdirSync(root);
    await checkUnlocked(root);
    expect(fs.readdirSync(root)).to.deep.equal(names);
  });

  it("can be released while a contender is still connected", async function () {
    needsUnix(this, "socket files");
    const lock = await lockDirectory(root);
    const [name = ""] = fs.readdirSync(root);
    const link = path.join(os.tmpdir(), `quorumlog-${process.pid}.asks`);
    fs.symlinkSync(path.join(root, name), link);
    const asks = net.connect({ path: link, allowHalfOpen: true });
    await once(asks, "data");
    await lock.release();
    asks.destroy();
    fs.rmSync(link);
  });

  it("ignores files left by dead processes and older builds", async function () {
    needsUnix(this, "socket files");
    const socket = path.join(root, "quorumlog-0123456789abcdef.lock");
    const short = os.tmpdir();
    const at = path.join(short, `quorumlog-${process.pid}.socket`);
    const server = net.createServer().listen(at);
    await once(server, "listening");
    fs.renameSync(at, socket);
    server.close();
    fs.writeFileSync(path.join(root, "quorumlog.lock"), JSON.stringify({ pid: process.ppid }));
    await (await lockDirectory(root)).release();
    expect(fs.readdirSync(root)).to.deep.equal([]);
  });
});
