import type { Guest } from "../guest.ts";
import { findSubstitute } from "./substitutions.ts";

const tracers = /(^|\/)(import-in-the-middle|@opentelemetry|@sentry|dd-trace|newrelic|elastic-apm-node)\//;

/**
 * Module hooks are not simulated. Those for TypeScript are not needed, and a program works without those of a
 * tracer. Any other is refused as `feature`.
 */
export function skipHooks(guest: Guest, feature: string, specifier = ""): void {
  if (findSubstitute(specifier, "") !== undefined) return;
  const [, caller = ""] = String(new guest.realm.Error().stack).split("\n");
  if (!tracers.test(specifier) && !tracers.test(caller)) guest.refuse(feature);
  guest.host.timeline.note(guest.host.name, "ignores the module hooks of a tracer, which are not simulated");
}
