/** The client of a simulation that replays the recording in its `data`. */
import type { Simulation } from "../../guest/protocol.ts";
import { type ReplayPlan, replay } from "./replay.ts";

// biome-ignore lint/style/noDefaultExport: a simulation calls the default export of its client.
export default function replayClient(sim: Simulation<ReplayPlan>): Promise<void> {
  return replay(sim.data, (ms) => sim.sleep(ms));
}
