import type { Segment } from "./segment.ts";

/** The objects that an event of a segment concerns. */
export function aboutSegment(
  stream: string,
  { sequence, ledgerId }: Pick<Segment, "sequence" | "ledgerId">,
): readonly string[] {
  return [`segment ${sequence} of ${stream}`, `stream ${stream}`, `ledger ${ledgerId}`];
}
