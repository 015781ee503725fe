import type { Command } from "../../../../core/commitlog/application.ts";
import { type Document, mark, newDocument, type Step, sharedKey, summaryOf } from "./documents.ts";
import type { ProgramReference } from "./reference-check.ts";

const depthMax = 1_000;

function parse(body: Uint8Array): unknown {
  return JSON.parse(new TextDecoder().decode(body));
}

/** The reference model of `Documents`, on plain maps. */
export class DocumentsModel implements ProgramReference {
  private maps: readonly [Map<string, Document>, Map<string, Document>] = [new Map(), new Map()];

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

  apply({ index, term, body, isLegacy = false }: Command): Uint8Array {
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
    const original = this.maps;
    // Under strict rules the command works on copies of the maps, and no value is ever changed in place.
    if (!isLegacy) this.maps = [new Map(original[0]), new Map(original[1])];
    for (const step of steps) {
      const [operation, which, key] = step;
      if (operation === "refuse" || (operation === "spoil" && !isLegacy)) {
        if (isLegacy) for (const revert of undo.reverse()) revert();
        this.maps = original;
        return encode({ refused: operation === "spoil" ? "spoilt" : `refused at ${key}` });
      }
      const map = this.maps[which];
      const before = map.get(key);
      // Under legacy rules, a key whose deletion is rolled back moves to the end.
      undo.push(() => (before === undefined ? map.delete(key) : map.set(key, before)));
      results.push(run(map, step, index, isLegacy));
    }
    return encode({ ok: results });
  }
}

function run(
  map: Map<string, Document>,
  [operation, , key, size]: Step,
  index: number,
  isLegacy: boolean,
): unknown {
  if (operation === "put" || operation === "count")
    return map.set(key, operation === "put" ? newDocument(key, size) : size).size;
  if (operation === "delete") return map.delete(key);
  if (operation === "get") return JSON.stringify(summaryOf(map.get(key)));
  if (operation === "list") return [...map.keys()].join();
  if (operation === "share" || operation === "spoil")
    return isLegacy ? null : map.set(sharedKey, map.get(key) ?? 0).size;
  for (const [other, value] of map) {
    if (operation !== "markAll" && other !== key) continue;
    const edited = isLegacy ? value : (JSON.parse(JSON.stringify(value)) as Document);
    mark(edited, index);
    map.set(other, edited);
  }
  return operation === "markAll" ? map.size : map.has(key);
}
