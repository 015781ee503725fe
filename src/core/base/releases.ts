/** The releases that a server can stay compatible with during an upgrade, so that it can be rolled back. */
export type Release = "0.1" | "0.2" | "0.3" | "0.4" | "0.5";

/** The highest directory format of a Raft group that each release reads. */
export const releaseFormats: { readonly [release in Release]: number } = {
  "0.1": 1,
  "0.2": 2,
  "0.3": 4,
  "0.4": 5,
  "0.5": 7,
};
