import type { Command } from "../../../../core/commitlog/application.ts";
import { type Document, mark, newDocument, type Step, summaryOf } from "./documents.ts";
import type { ProgramReference } from "./reference-check.ts";

const depthMax = 1_000;

function parse(body: Uint8Array): unknown {
  return JSON.parse(new TextDecoder().decode(body));
}

/** The reference model of `Documents`, on plain maps. */
export class DocumentsModel implements ProgramReference {
  private readonly maps = [new Map<string, Document>(), new Map<string, Document>()] as const;

  isAppendable(body: Uint8Array): boolean {
    const fits = (value: unknown, depth: number): boolean =>
      typeof value === "object" && value !== null
        ? depth <= depthMax && Object.values(value).every((one) => fits(one, depth + 1))
        : typeof value !== "number" || Number.isFinite(value);
    try {
      return fits(parse(body), 1);
    } catch {
      // Text that is not JSON is refused when it is applied.
      return true;
    }
  }

  apply({ index, term, body }: Command): Uint8Array {
    const encode = (outcome: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(outcome));
    let steps: readonly Step[] | undefined;
    try {
      steps = (parse(body) as { steps?: Step[] } | null)?.steps;
    } catch (error) {
      return encode({ refused: (error as Error).message });
    }
    if (steps === undefined) return encode({ refused: "steps must be a list" });
    const results: unknown[] = [index, term];
    const undo: (() => void)[] = [];
    for (const step of steps) {
      const [operation, which, key] = step;
      if (operation === "refuse") {
        for (const revert of undo.reverse()) revert();
        return encode({ refused: `refused at ${key}` });
      }
      const map = this.maps[which];
      const before = map.get(key);
      // A key whose deletion is rolled back moves to the end.
      undo.push(() => (before === undefined ? map.delete(key) : map.set(key, before)));
      results.push(run(map, step, index));
    }
    return encode({ ok: results });
  }
}

function run(map: Map<string, Document>, [operation, , key, size]: Step, index: number): unknown {
  if (operation === "put" || operation === "count")
    return map.set(key, operation === "put" ? newDocument(key, size) : size).size;
  if (operation === "delete") return map.delete(key);
  if (operation === "get") return JSON.stringify(summaryOf(map.get(key)));
  if (operation === "list") return [...map.keys()].join();
  for (const [other, value] of map) if (operation === "markAll" || other === key) mark(value, index);
  return operation === "markAll" ? map.size : map.has(key);
}
