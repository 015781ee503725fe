// Prints the failure of one package, as JSON.
import { simulate } from "quorumlog/simulate";
import { isFull } from "./scale.js";
import { packageBugs } from "./simulations.js";

const [, { seeds, ...options }, likelySeed = 1] = packageBugs[process.argv[2]];
const shrink = isFull ? 30 : 4;

// A change to the simulator may move the bug to another seed. That only costs the time of the search.
async function search() {
  if (!isFull) await simulate({ ...options, shrink, seed: likelySeed, strict: false });
  return simulate({ ...options, shrink, seeds });
}

const { message, timeline, replay } = await search().catch((error) => error);
console.log(JSON.stringify({ message, timeline, replay }));
