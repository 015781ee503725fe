import { spawnSync } from "node:child_process";
import * as path from "node:path";
import { expect } from "chai";
import { projectRoot } from "../../support/sources.ts";

function run(line: string): { code: number | null; stdout: string; stderr: string } {
  const [name, ...args] = line.split(" ");
  const file = path.join(projectRoot, `dist/cli/${name}.js`);
  const { status, stdout, stderr } = spawnSync(process.execPath, [file, ...args], { encoding: "utf8" });
  return { code: status, stdout, stderr };
}

describe("the table of commands", function () {
  this.timeout(120_000);

  it("prints the help of a nested command in each form @slow", () => {
    for (const [line, expected] of [
      ["quorumlog help log append", "Usage: quorumlog log append"],
      ["quorumlog stream help tail", "Usage: quorumlog stream tail"],
      ["dlog help tool create", "Usage: dlog tool create"],
      ["dlog bkshell help readledger", "Usage: dlog bkshell readledger"],
      ["mq mqadmin topicList --help", "Usage: mqadmin topicList"],
      ["runner help run MultiReader", "Usage: runner run MultiReader"],
      ["dlog-daemon --help", "Services:\n  zookeeper"],
    ] as const) {
      const { code, stdout } = run(line);
      expect(stdout, line).to.contain(expected);
      expect(code, line).to.equal(0);
    }
  });

  it("exits with 64 for an unknown command, and suggests the nearest @slow", () => {
    for (const [line, expected] of [
      ["mq mqadmin help constructor", 'mqadmin: unknown command "constructor"'],
      ["dlog admin bnd", "Did you mean bind?"],
      ["mq mqshutdown brokr", "Did you mean broker?"],
      ["quorumlog serve bokie", "Did you mean bookie?"],
    ] as const) {
      const { code, stdout, stderr } = run(line);
      expect(stderr, line).to.contain(expected);
      expect([code, stdout], line).to.deep.equal([64, ""]);
    }
  });

  it("completes commands, options and values in bash @slow", () => {
    const script = run("quorumlog completion bash").stdout;
    const complete = (line: string): string => {
      const words = line.split(" ").map((word) => `'${word}'`);
      const call = `COMP_WORDS=(quorumlog ${words.join(" ")}); COMP_CWORD=${words.length}; _quorumlog`;
      const input = `${script}\n${call}; printf %s "\${COMPREPLY[*]}"`;
      return spawnSync("bash", { input, encoding: "utf8" }).stdout;
    };
    expect(complete("st")).to.equal("start stream status");
    expect(complete("stream t")).to.equal("tail truncate");
    expect(complete("stream tail orders --f")).to.equal("--from --follow");
    expect(complete("dev log b")).to.equal("brokers broker-proxy");
    expect(complete("config check --role br")).to.equal("broker broker-proxy");
    expect(complete("serve bookie --config ")).to.equal("");
  });
});
