import type { NodeId } from "../../core/base/brand.ts";
import type { MetadataState } from "../../core/metadata/state.ts";
import type { Tree } from "../../core/metadata/tree.ts";
import type { WriteOrder } from "./write-order.ts";

/** Checks that all servers end with the same znodes and sessions. */
export class Replicas {
  private readonly order: WriteOrder;
  /** The state machine of each server's latest process. */
  private readonly states = new Map<NodeId, MetadataState>();

  constructor(order: WriteOrder) {
    this.order = order;
  }

  started(node: NodeId, state: MetadataState): void {
    this.states.set(node, state);
  }

  /** States can be compared only at the same log index. */
  waitingFor(): string | undefined {
    const last = Math.max(...[...this.states.values()].map(({ index }) => index));
    const [node] = [...this.states].find(([, { index }]) => index < last) ?? [];
    return node && `${node} has not applied entry ${last}`;
  }

  checkEnd(): void {
    const [first, ...others] = [...this.states].map(([node, state]) => ({ node, lines: describe(state) }));
    if (first === undefined) return;
    for (const { node, lines } of others) {
      const difference =
        [...lines].find((line) => !first.lines.has(line)) ??
        [...first.lines].find((line) => !lines.has(line));
      if (difference === undefined) continue;
      const message = `${first.node} and ${node} applied the same entries, but only one has ${difference}`;
      return this.order.fail(
        "replicas-agree",
        message,
        "The servers' states are compared at the end of the run.",
      );
    }
  }
}

function describe({ zxid, sessions, tree }: MetadataState): ReadonlySet<string> {
  const sessionLines = [...sessions.values()].map((session) => `session ${toText(session)}`);
  return new Set([`zxid ${zxid}`, ...sessionLines, ...znodesFrom(tree, "/")]);
}

/** Walks the tree, because `Tree.snapshot` may be in use by the server. */
function* znodesFrom(tree: Tree, path: string): Generator<string> {
  yield `znode ${path} ${toText(tree.get(path) ?? {})}`;
  for (const name of tree.childrenOf(path)) yield* znodesFrom(tree, `${path === "/" ? "" : path}/${name}`);
}

/** Sorts the fields, whose order depends on whether the value was restored from a snapshot. */
function toText(value: object): string {
  const plain = (_: string, part: unknown): unknown =>
    typeof part === "bigint" || part instanceof Uint8Array ? String(part) : part;
  return JSON.stringify(
    Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))),
    plain,
  );
}
