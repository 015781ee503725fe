import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import { withSlowNotice } from "#cli/command/slow-notice";

describe("a command that waits", () => {
  it("prints a notice on a terminal", async () => {
    const output = await new Promise<string>((resolve) => {
      const to = { isTTY: true, write: resolve };
      // The call ends only once the notice is printed.
      void withSlowNotice(
        () => "waiting",
        () => new Promise<void>(() => undefined),
        { to, afterMs: 0 },
      );
    });
    expect(output).to.equal("waiting\n");
  });

  it("is silent without a terminal, without a message, and once it has finished", async () => {
    const output: string[] = [];
    const write = (text: string): number => output.push(text);
    // Timers of equal duration fire in the order in which they were set.
    const late = (): Promise<void> => pause(1);
    await withSlowNotice(() => "waiting", late, { to: { write }, afterMs: 0 });
    await withSlowNotice(() => undefined, late, { to: { isTTY: true, write }, afterMs: 0 });
    const ended = await withSlowNotice(
      () => "waiting",
      async () => 7,
      { to: { isTTY: true, write }, afterMs: 0 },
    );
    await late();
    expect([ended, output]).to.deep.equal([7, []]);
  });
});
