import { execFile } from "node:child_process";
import * as path from "node:path";
import { promisify } from "node:util";
import { expect } from "chai";
import { QueueClient } from "quorumlog";
import { startCluster } from "quorumlog/testing";
import { projectRoot } from "../support/sources.ts";

const hostile = "hello\x1b[2J\x1b]0;title\x07\x9b31m";
const terminal = ["--import", "data:text/javascript,process.stdout.isTTY=process.stderr.isTTY=true"];

async function printed(nodeArgs: string[], program: string, ...args: string[]): Promise<string> {
  const command = [...nodeArgs, path.join(projectRoot, `dist/cli/${program}.js`), ...args];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, command).catch((error) => error);
  return stdout + stderr;
}

describe("e2e: commands on a terminal", () => {
  it("show the control characters of a message as text, and pass them to a pipe unchanged", async () => {
    const cluster = await startCluster({ services: ["brokers"] });
    const queue = new QueueClient({ nameServers: cluster.nameServers, timeoutMs: 60_000 });
    try {
      await queue.create("comments", { queues: 1 });
      await queue.send("comments", hostile);
      const args = ["mqadmin", "consumeMessage", "-t", "comments", "-n", cluster.nameServers];
      expect(await printed(terminal, "mq", ...args)).to.include(
        "hello\\u001b[2J\\u001b]0;title\\u0007\\u009b31m",
      );
      expect(await printed([], "mq", ...args)).to.include(hostile);
    } finally {
      await queue.close();
      await cluster.close();
    }
  });

  for (const program of ["quorumlog", "mq", "dlog", "dlog-daemon", "runner"])
    it(`escape the errors of ${program}`, async () => {
      expect(await printed(terminal, program, "a\x9bb")).to.include("a\\u009bb");
    });
});
