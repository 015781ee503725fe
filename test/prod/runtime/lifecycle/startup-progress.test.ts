import { expect } from "chai";
import { groupId } from "#core/base/brand";
import type { GroupStatus, Opening } from "#core/node/status";
import { progressText, withStartupProgress } from "#prod/runtime/lifecycle/startup-progress";

describe("a node's startup progress", () => {
  it("shows how much of its log it has read, in a unit that suits the total", () => {
    const mib = 2 ** 20;
    expect(progressText({ readBytes: 0, bytes: 0 })).to.equal("it is opening its log");
    expect(progressText({ readBytes: 32 * mib, bytes: 128 * mib })).to.equal(
      "it has read 32.0 of 128.0 MiB of its log",
    );
    expect(progressText({ readBytes: 512 * mib, bytes: 3_072 * mib })).to.equal(
      "it has read 0.5 of 3.0 GiB of its log",
    );
  });

  it("is logged while it reads, not before it has the directory and not afterwards", async () => {
    const output: string[] = [];
    const info = (_: unknown, text?: string): number => output.push(text ?? "");
    let opening: Opening | undefined = { readBytes: 0, bytes: 0 };
    const group = groupId("g");
    const groups = new Map([[group, { group, status: () => ({ opening }) as GroupStatus }]]);
    const until = async (length: number): Promise<void> => {
      while (output.length < length) await new Promise((resolve) => setTimeout(resolve, 1));
    };
    const start = async (): Promise<void> => {
      await new Promise((resolve) => setTimeout(resolve, 10));
      expect(output).to.deep.equal([]);
      opening = { readBytes: 2 ** 20, bytes: 2 ** 22 };
      await until(2);
      opening = undefined;
    };
    await withStartupProgress({ groups }, { info }, start, { slow: () => output.push("slow"), everyMs: 1 });
    await new Promise((resolve) => setTimeout(resolve, 10));
    expect(output).to.deep.equal(["slow", "still starting: it has read 1.0 of 4.0 MiB of its log"]);
  });
});
