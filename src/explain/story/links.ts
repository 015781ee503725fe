/** One direction between two nodes. */
export type Link = readonly [from: string, to: string];

/** A description of a set of links. */
export interface LinksText {
  readonly text: string;
  /** The two sides of the partition, if the links are exactly those between them, in both directions. */
  readonly sides?: readonly [readonly string[], readonly string[]];
}

/** `n0`, `n0 and n1`, `n0, n1 and n2`. */
export function listed(names: readonly string[]): string {
  return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}

/**
 * Parses `n0,n1>n2`, which means every link from a node before the `>` to one after it, or a comma-separated
 * list of single links.
 */
export function parseLinks(text: string): Link[] {
  // `n0,n1>n2,n3` has one `>`, and `n0>n1,n0>n2` has one in each part.
  const parts = text.split(">").length === 2 ? [text] : text.split(",");
  return parts.flatMap((part) => {
    const [from = "", to = ""] = part.split(">");
    return from.split(",").flatMap((a) => to.split(",").map((b): Link => [a, b]));
  });
}

/** Describes many links briefly: `from n1, n2 and n5 to n4`, `between n0 and n1`, `among n0, n1 and n2`. */
export function linksText(links: readonly Link[]): LinksText {
  const targets = new Map<string, Set<string>>();
  for (const [from, to] of links) targets.set(from, (targets.get(from) ?? new Set()).add(to));
  const nodes = [...new Set(links.flat())].sort();
  if (nodes.length > 2 && nodes.every((node) => targets.get(node)?.size === nodes.length - 1))
    return { text: `among ${listed(nodes)}` };
  const sources = new Map<string, string[]>();
  for (const [from, to] of targets) {
    const key = [...to].sort().join(",");
    sources.set(key, [...(sources.get(key) ?? []), from].sort());
  }
  const ways = [...sources].map(([to, from]) => ({ from, to: to.split(",") }));
  const [one, other] = ways;
  if (one === undefined) return { text: "" };
  if (other === undefined) return { text: `from ${listed(one.from)} to ${listed(one.to)}` };
  if (ways.length === 2 && `${one.from}` === `${other.to}` && `${one.to}` === `${other.from}`) {
    const [few, many] = one.from.length <= one.to.length ? [one.from, one.to] : [one.to, one.from];
    return { text: `between ${listed(few)} and ${listed(many)}`, sides: [few, many] };
  }
  return { text: `on ${links.length} links among ${listed(nodes)}` };
}
