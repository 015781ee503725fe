/**
 * Many services extend the session, or note when the user was last seen, in every request. That would make each
 * request a writer, and each pair worth trying.
 */
import type { Recorded } from "./recorder.ts";

const routesMin = 3;

/** The tables in which a GET, or most requests, change nothing but times. */
export function renewedTables(recording: readonly Recorded[]): Set<string> {
  const isRoutine = (table: string): boolean => {
    const renewing = recording.filter(({ renewed }) => renewed.has(table));
    const routes = new Set(renewing.map(({ route }) => route));
    const isCommon = routes.size >= routesMin && 2 * renewing.length > recording.length;
    return isCommon || renewing.some(({ request }) => request.method === "GET");
  };
  return new Set(recording.flatMap(({ renewed }) => [...renewed]).filter(isRoutine));
}
