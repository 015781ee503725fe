/**
 * A limit on all page sizes. Only the simulator lowers it, for one run: its states are so small that code which works
 * a page at a time would never reach its second page.
 */
export const pageSizes: { max: number } = { max: Number.POSITIVE_INFINITY };

/** The number of items in one step of a longer task. The task's result must not depend on it. */
export function pageSize(usual: number): number {
  return Math.min(usual, pageSizes.max);
}

/** As `pageSize`, for a step that is limited in bytes. An item counts as 256 bytes. */
export function pageBytes(usual: number): number {
  return Math.min(usual, 256 * pageSizes.max);
}
