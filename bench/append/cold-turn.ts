/** A process that starts a system, runs one turn at once, and sends the result to its parent. */
import * as fs from "node:fs";
import { type ColdRequest, type ColdResponse, systemOf } from "./systems.ts";

async function run({ choice, directory: parent, load, seconds }: ColdRequest): Promise<ColdResponse> {
  const directory = fs.mkdtempSync(`${parent}/`);
  const running = await systemOf(choice).start(directory);
  try {
    const { version, readyMs } = running;
    const turn = await running.drive(load, seconds);
    return { version, turn: readyMs === undefined ? turn : { ...turn, readyMs } };
  } finally {
    await running.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

// Exit handlers kill the servers.
process.once("disconnect", () => process.exit());
process.send?.(
  await run(JSON.parse(process.argv[2] ?? "")).catch((error: Error) => ({ error: error.message })),
);
