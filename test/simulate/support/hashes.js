// Prints the trace hash of seed 2 of each package, as JSON.
import { simulate } from "quorumlog/simulate";
import { packages } from "./simulations.js";

const hashes = {};
for (const name of process.argv.slice(2))
  hashes[name] = (await simulate({ ...packages[name], seed: 2, strict: false })).runs[0].traceHash;
console.log(JSON.stringify(hashes));
