import { expect } from "chai";
import { skipLoudly } from "../support/skip.ts";
import { Containers } from "./deploy/containers.ts";
import { GuideShell } from "./support/guide-shell.ts";

const addressOf = (n: number): string => `10.9.0.100:${40_911 + n}`;
const peerOf = (n: number): string => `n${n}-${addressOf(n)}`;
const all = `'${[0, 1, 2].map(peerOf).join(";")}'`;

describe("e2e: a group whose first member lists only itself", () => {
  let machine: Containers;
  const type = (command: string): Promise<string> => machine.type(command);
  const serve = (n: number, flags: string): Promise<string> =>
    type(
      `{ quorumlog serve log --self-id n${n} --data n${n} --allow-insecure ${flags} 2> n${n}.log & }; pid${n}=$!`,
    );

  before(async function () {
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    machine = await Containers.open();
    // This gives the machine an address beyond loopback.
    await machine.start([{ name: "b", command: ["true"], environment: {} }]);
  });
  after(() => machine?.close());

  it("is reported by status, and does not split when that member loses its disk", async () => {
    await serve(0, `--peers ${peerOf(0)}`);
    await machine.until(`quorumlog log append kept --peers ${peerOf(0)}`);
    for (const n of [1, 2]) {
      await serve(n, `--peers ${peerOf(n)} --join`);
      await machine.until(`quorumlog log add n${n}=${addressOf(n)} --peers ${peerOf(0)}`);
      await machine.until(`grep -q 'is now member' n${n}.log`);
    }
    expect(await type(`quorumlog status --peers ${all}; true`)).to.match(/configured as the\s+only\s+voter/);

    await type("kill -9 $pid0; wait $pid0; rm -r n0");
    await serve(0, `--peers ${peerOf(0)}`);
    await machine.until("grep -q 'would split the group' n0.log");
    await type(`! quorumlog log append lost --peers ${peerOf(0)} --timeout 1s`);

    await type("kill $pid0; wait $pid0; rm -r n0");
    await serve(0, `--peers ${all}`);
    await machine.until("grep -q 'is now member' n0.log");
    expect(await type("quorumlog dump --data n0")).to.match(/^[^\n]* kept\n$/);
  });
});
