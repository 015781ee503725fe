/** The state that the switches of a combined module read; see `combine`. */
export const switchboard: {
  /** The number of the mutant that is on, or -1. */
  active: number;
  /** While modules are loading: the mutants whose switch has been evaluated. */
  reached: Set<number> | undefined;
} = { active: -1, reached: new Set() };

export function isActive(mutant: number): boolean {
  switchboard.reached?.add(mutant);
  return switchboard.active === mutant;
}
