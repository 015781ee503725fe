import * as path from "node:path";
import { projectRoot } from "../../support/sources.ts";

/** A service that issues tickets before they are durable. */
export const office: string = path.join(projectRoot, "dist/examples/hasty-office.js");

const settings = ["network.loss=0", "network.duplicate=0", "process.powerLoss=1", "nemesis.crashNode=300ms"];

/** Many crashes and no lost frames: this seed fails soon, and the one before it passes. */
export const crashes = {
  seed: 15,
  options: ["--nodes", "3", "--duration", "8s", ...settings.flatMap((setting) => ["--override", setting])],
} as const;
