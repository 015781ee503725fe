/** `quorumlog/assertions`, for production code. It imports nothing, and does nothing outside a simulation. */

const simulator: { readonly always: typeof always; readonly sometimes: typeof sometimes } | undefined =
  Reflect.get(globalThis, Symbol.for("quorumlog.assertions"));

/** Fails the simulated run unless the condition holds. It never throws. @param details shown in the report. */
export function always(condition: unknown, name: string, details?: unknown): void {
  simulator?.always(condition, name, details);
}

/** Marks a situation that a simulation should reach. The simulation fails if the condition holds in no seed. */
export function sometimes(condition: unknown, name: string): void {
  simulator?.sometimes(condition, name);
}
