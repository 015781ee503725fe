/**
 * The only earlier release whose servers may run beside this build's, and the highest directory format of a Raft group
 * that it reads. The data of every release can be opened.
 */
export const previousRelease = { name: "0.5", format: 7 } as const;

/** The value of `compatibleWith`. */
export type Release = typeof previousRelease.name;

/** Why a group cannot switch to a format of the previous release now. */
export const formatUnconfirmed: string = `a member runs a version before ${previousRelease.name}, or this node has just started and has not heard from every member`;

/** For an operator who has started a rolling upgrade from an earlier release. */
export const upgradeAdvice: string =
  `A rolling upgrade needs a finalized cluster of version ${previousRelease.name}. ` +
  "Go back to the old version, or stop all servers of the cluster, upgrade them and start them again. See docs/operate/upgrade.md.";
