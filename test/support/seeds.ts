import * as fc from "fast-check";

/**
 * Every run generates the same cases. `npm run hunt` tries others, so a property sets no seed of its own, and
 * lists a case that has failed in its `examples`.
 */
fc.configureGlobal({ seed: Number(process.env["PROPERTY_SEED"] ?? 1) });
