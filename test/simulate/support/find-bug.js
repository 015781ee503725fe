// Prints the failure of one package, as JSON.
import { simulate } from "quorumlog/simulate";
import { isFull } from "./scale.js";
import { packageBugs } from "./simulations.js";

const [, options] = packageBugs[process.argv[2]];
const shrink = isFull ? 30 : 4;
const { message, timeline, replay } = await simulate({ ...options, shrink }).catch((error) => error);
console.log(JSON.stringify({ message, timeline, replay }));
