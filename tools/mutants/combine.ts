import { type AnyNode, parse } from "acorn";
import { transform } from "sucrase";

/** A module as one mutant changes it. */
export interface Variant {
  readonly number: number;
  readonly code: string;
}

interface Range {
  readonly start: number;
  readonly end: number;
}

/** A block, or the expression that is the body of an arrow function. */
interface Site extends Range {
  readonly isBlock: boolean;
}

const switchImport = 'import { isActive as $isActive } from "#mutants/switchboard";';

/** Compiles one source file. The sources are erasable TypeScript, so this needs no other file. */
export function javaScriptOf(source: string): string {
  const options = { disableESTransforms: true, keepUnusedImports: true };
  const { code } = transform(source, { transforms: ["typescript"], ...options });
  return code.replace(/((?:from |import ?\(?)"\.[^"]*)\.ts"/g, '$1.js"');
}

/**
 * Combines a module and its mutants into one module, in which each mutant can be switched on. The innermost
 * block that contains an edit becomes `{ if ($isActive(7)) { edited } else { original } }`. One process can
 * then run many mutants, and optimizes the program only once, which costs more than several runs.
 * @returns the module, and the variants that it contains. An edit outside any block has no switch.
 */
export function combine(
  original: string,
  variants: readonly Variant[],
): { readonly code: string; readonly switched: readonly number[] } {
  const tree = treeOf(original);
  const switches = variants.flatMap(({ number, code }) => {
    const site = siteOf(tree, original, code);
    if (site === undefined) return [];
    return { ...site, number, edited: code.slice(site.start, site.end + code.length - original.length) };
  });
  // Outer sites open first. Sites that end at the same offset close in the opposite order.
  const before = new Map<number, string>();
  const after = new Map<number, string>();
  for (const { start, end, isBlock, number, edited } of switches.sort((a, b) => b.end - a.end)) {
    const opening = isBlock
      ? `{ if ($isActive(${number})) ${edited} else `
      : `($isActive(${number}) ? (${edited}) : (`;
    before.set(start, (before.get(start) ?? "") + opening);
    after.set(end, (isBlock ? " }" : "))") + (after.get(end) ?? ""));
  }
  let code = switchImport;
  let from = 0;
  for (const at of [...new Set([...before.keys(), ...after.keys()])].sort((a, b) => a - b)) {
    code += original.slice(from, at) + (after.get(at) ?? "") + (before.get(at) ?? "");
    from = at;
  }
  return { code: code + original.slice(from), switched: switches.map(({ number }) => number) };
}

function treeOf(code: string): AnyNode {
  return parse(code, { ecmaVersion: "latest", sourceType: "module" });
}

/** The innermost site that contains the whole difference, and is a site of the edited module too. */
function siteOf(tree: AnyNode, original: string, edited: string): Site | undefined {
  const growth = edited.length - original.length;
  let start = 0;
  while (start < original.length && original[start] === edited[start]) start += 1;
  let end = original.length;
  while (Math.min(end, end + growth) > start && original[end - 1] === edited[end + growth - 1]) end -= 1;
  const others = sitesAround(treeOf(edited), { start, end: end + growth });
  return sitesAround(tree, { start, end }).findLast((site) =>
    others.some(
      (it) => it.start === site.start && it.end === site.end + growth && it.isBlock === site.isBlock,
    ),
  );
}

/** The sites in `node` that contain `range`, from the outermost to the innermost. */
function sitesAround(node: AnyNode, range: Range): Site[] {
  return (Object.values(node).flat() as (AnyNode | null | undefined)[]).flatMap((child) => {
    if (typeof child?.type !== "string" || child.start > range.start || child.end < range.end) return [];
    const isBlock = child.type === "BlockStatement";
    const isSite = isBlock || (node.type === "ArrowFunctionExpression" && child === node.body);
    return [
      ...(isSite ? [{ start: child.start, end: child.end, isBlock }] : []),
      ...sitesAround(child, range),
    ];
  });
}
