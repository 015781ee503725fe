/** Formats the public API as a Markdown page. */
import type { EntryPoint, Item, Surface } from "./surface.ts";

const introduction = `<!-- Generated from the doc comments in src. Do not edit: see "Generated references" in CONTRIBUTING.md. -->

# API reference

This page lists every export of the package. For examples, start with [Clients](../develop/clients.md), [State machines](../develop/programs.md) or [Simulate Node.js services](../simulate/services.md).`;

const supportingIntroduction = `## Supporting types

The exports refer to these declarations, which cannot be imported by name.`;

const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replace(/[^\w -]/g, "")
    .replaceAll(" ", "-");

export function formatReference({ entryPoints, items }: Surface): string {
  const exported = entryPoints.flatMap(({ exports }) => exports.map(({ item }) => item));
  const headings = uniqueHeadings(new Set([...exported, ...items]));
  const link = (text: string, name: string): string => `[${text}](#${anchorOf(headings.get(name) ?? "")})`;
  const declaredNames = new Map(items.map(({ name, declaredName }) => [name, declaredName]));
  const unwritten = new Set(items);

  /** Nothing, if an earlier entry point also exports the item. */
  const section = (item: Item): string[] => {
    if (!unwritten.delete(item)) return [];
    const heading = `### ${headings.get(item.name)}`;
    if (item.isInternal) return [heading, "An internal class. Its members may change in any release."];
    const related = item.references.map((name) => link(declaredNames.get(name) ?? name, name));
    return [
      heading,
      ...(item.comment === undefined ? [] : [prose(item.comment)]),
      `\`\`\`ts\n${item.code.replace(/^declare /gm, "")}\n\`\`\``,
      ...(related.length > 0 ? [`See also: ${related.join(", ")}.`] : []),
    ];
  };
  const entryPoint = ({ specifier, exports }: EntryPoint): string[] => {
    const list = (title: string, isType: boolean): string[] => {
      const links = exports
        .filter((entry) => entry.isType === isType)
        .map(({ name, item }) => link(name, item.name));
      return links.length > 0 ? [`**${title}:** ${links.join(", ")}.`] : [];
    };
    const ordered = exports.toSorted((a, b) => Number(a.isType) - Number(b.isType));
    return [
      `## ${specifier}`,
      ...list("Values", false),
      ...list("Types", true),
      ...ordered.flatMap(({ item }) => section(item)),
    ];
  };

  const contents = [...entryPoints.map(({ specifier }) => specifier), "Supporting types"];
  const parts = [
    introduction,
    contents.map((heading) => `- [${heading}](#${anchorOf(heading)})`).join("\n"),
    ...entryPoints.flatMap(entryPoint),
    supportingIntroduction,
    ...items.flatMap(section),
  ];
  return `${parts.join("\n\n")}\n`;
}

/** By the items' unique names. A heading that would repeat an anchor also names its module. */
function uniqueHeadings(items: Iterable<Item>): Map<string, string> {
  const anchors = new Set<string>();
  const headings = new Map<string, string>();
  for (const { name, declaredName, file } of items) {
    const module = file.replace(/^dist\/|\.d\.ts$/g, "");
    const heading = anchors.has(anchorOf(declaredName)) ? `${declaredName} (${module})` : declaredName;
    anchors.add(anchorOf(heading));
    headings.set(name, heading);
  }
  return headings;
}

function prose(comment: string): string {
  return comment
    .slice("/**".length, -"*/".length)
    .replace(/^ *\* ?/gm, "")
    .replace(/\s*@param (\w+)/g, "\n\nParameter `$1`:")
    .replace(/\s*@returns\b/g, "\n\nReturns")
    .replace(/\s*@throws\b/g, "\n\nThrows")
    .trim();
}
