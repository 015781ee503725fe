import { findRaces, RaceError } from "quorumlog/simulate";
import { packagesRoot } from "./installed.ts";

/** A script that sends a POST to each path of the host `app`. */
export const posting = (...paths: string[]) => ({
  data: paths,
  async client(sim) {
    for (const path of sim.data) await (await fetch(`http://app${path}`, { method: "POST" })).text();
  },
});

/** @returns the summary, with `report` set to the error's message if the search fails its test. */
export async function search(options: object) {
  try {
    return { ...(await findRaces({ root: packagesRoot, ...options })), report: undefined };
  } catch (error) {
    if (error instanceof RaceError) return { ...error.summary, report: error.message };
    throw error;
  }
}

export const namesOf = ({ findings }) => findings.map(({ name, kind }) => `${kind} ${name}`);
