/** Markdown for the generated parts of the reference pages. */

export const code = (text: string): string => `\`${text}\``;

/** Plain text as one line of Markdown. Outside inline code, `<` and `*` would be markup. */
export const plain = (text: string): string =>
  text.replace(/\s+/g, " ").replace(/`[^`]*`|[<*]/g, (found) => (found.length > 1 ? found : `\\${found}`));

export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(header), `|${"---|".repeat(header.length)}`, ...rows.map(line)].join("\n");
}

const region = /^(<!-- generated: (.+?) -->\n)[\s\S]*?^(<!-- end -->)$/gm;

/**
 * Replaces the text between each `<!-- generated: NAME -->` and the next `<!-- end -->`.
 * @throws Error unless the page has exactly the regions that are given.
 */
export function fillRegions(page: string, regions: Readonly<Record<string, string>>): string {
  const found = [...page.matchAll(region)].map(([, , name]) => name);
  const [has, needs] = [found.toSorted().join(", "), Object.keys(regions).toSorted().join(", ")];
  if (has !== needs) throw new Error(`The page has the generated regions [${has}] instead of [${needs}].`);
  return page.replace(region, (_, start: string, name: string, end: string) => {
    return `${start}\n${regions[name]}\n\n${end}`;
  });
}
