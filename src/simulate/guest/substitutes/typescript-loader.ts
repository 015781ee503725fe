/** Replaces tsx, ts-node and their like. A guest loads TypeScript without them. */
export {};
