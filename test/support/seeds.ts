import fc from "fast-check";

/**
 * Every run generates the same cases. A property with its own seed keeps it. To try other cases, run
 * `PROPERTY_SEED=7 npm test`.
 */
fc.configureGlobal({ seed: Number(process.env["PROPERTY_SEED"] ?? 1) });
