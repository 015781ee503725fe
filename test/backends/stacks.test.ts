import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { simulate } from "../../dist/simulate/simulate.js";
import { compiledNest, prismaClient, stacks } from "./stacks.ts";

const root = fileURLToPath(new URL(".", import.meta.url));

/** Compiles NestJS, and generates Prisma's client. Another version of Node.js may do so too. */
function prepare(): void {
  execFileSync(
    process.execPath,
    ["node_modules/typescript/bin/tsc", "-p", "services/nest", "--outDir", compiledNest],
    { cwd: root },
  );
  // Generating needs no schema engine, but would download one unless this variable names a file.
  const env = {
    ...process.env,
    PRISMA_OUTPUT: root + prismaClient,
    PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
    CHECKPOINT_DISABLE: "1",
  };
  execFileSync(
    process.execPath,
    ["node_modules/prisma/build/index.js", "generate", "--no-hints", "--schema=services/schema.prisma"],
    { cwd: root, env },
  );
}

describe("common backends in a simulation", () => {
  before(prepare);

  for (const [
    name,
    { hosts, faults = { crashNode: "2s" }, failure, accept = [], ...probe },
  ] of Object.entries(stacks)) {
    const data = { expect: /^ok/, ...probe };
    const run = () =>
      simulate({
        root,
        hosts,
        faults,
        data,
        accept,
        env: { DB: "db", CACHE: "cache", API: "api" },
        client: "./client.js",
        check: (answer) => void expect(answer).to.match(data.expect),
        seconds: 3,
        seeds: 1,
        // One short seed need not have each fault.
        strict: false,
        checkDeterminism: true,
        shrink: false,
        regressions: false,
        watchdogSeconds: 30,
      });
    if (failure === undefined) it(`runs ${name} deterministically`, run);
    else
      it(`explains why it cannot run ${name}`, async () => {
        const { message, page } = await run().catch((error) => error);
        expect(message).to.match(failure);
        fs.rmSync(page);
      });
  }
});
