/** An operation in the tree tests. The paths are nested, so that most rules are exercised quickly. */
export type Step =
  | { readonly op: "create"; readonly path: string; readonly data: string; readonly flags: number }
  | { readonly op: "delete"; readonly path: string; readonly version: number }
  | { readonly op: "set"; readonly path: string; readonly data: string; readonly version: number }
  | { readonly op: "check"; readonly path: string; readonly version: number };

interface Node {
  readonly data: string;
  readonly version: number;
  readonly created: number;
  readonly ephemeral: boolean;
}

/** A compact model of the znode rules: a map that is copied before every multi. */
export class Model {
  nodes = new Map<string, Node>([["", { data: "", version: 0, created: 0, ephemeral: false }]]);

  private kids(path: string): string[] {
    return [...this.nodes.keys()].filter(
      (other) => other !== path && other.slice(0, other.lastIndexOf("/")) === path && other !== "",
    );
  }

  /** @returns an error code, the created path, or undefined. */
  run(step: Step): number | string | undefined {
    if (step.op === "create") return this.create(step.path, step.data, step.flags);
    const node = this.nodes.get(step.path);
    if (node === undefined) return -101;
    if (step.version !== -1 && step.version !== node.version) return -103;
    if (step.op === "delete") {
      if (this.kids(step.path).length > 0) return -111;
      this.nodes.delete(step.path);
    } else if (step.op === "set")
      this.nodes.set(step.path, { ...node, data: step.data, version: node.version + 1 });
    return undefined;
  }

  private create(asked: string, data: string, flags: number): number | string {
    const parentPath = asked.slice(0, asked.lastIndexOf("/"));
    const parent = this.nodes.get(parentPath);
    if (parent === undefined) return -101;
    const path = flags >= 2 ? asked + String(parent.created).padStart(10, "0") : asked;
    if (this.nodes.has(path)) return -110;
    if (parent.ephemeral) return -108;
    this.nodes.set(parentPath, { ...parent, created: parent.created + 1 });
    this.nodes.set(path, { data, version: 0, created: 0, ephemeral: flags % 2 === 1 });
    return path;
  }

  /** Runs all of the steps or none. @returns the result of each, or only errors if one fails. */
  multi(steps: readonly Step[]): (number | string | undefined)[] {
    const before = new Map(this.nodes);
    const results: (number | string | undefined)[] = [];
    for (const step of steps) {
      const result = this.run(step);
      if (typeof result !== "number") results.push(result);
      else {
        this.nodes = before;
        return steps.map((_, at) => (at < results.length ? 0 : at === results.length ? result : -2));
      }
    }
    return results;
  }

  endSession(): void {
    for (const [path, { ephemeral }] of [...this.nodes]) if (ephemeral) this.nodes.delete(path);
  }

  /** The nodes by path, with the names of their children. */
  dump(): Record<string, unknown> {
    const nodes = [...this.nodes].sort(([a], [b]) => (a < b ? -1 : 1));
    return Object.fromEntries(
      nodes.map(([path, node]) => [path === "" ? "/" : path, { ...node, children: this.kids(path).length }]),
    );
  }
}
