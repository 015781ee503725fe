import type { Line } from "./lines.ts";
import { inFlightOf, peerOf, resultOf } from "./tables.ts";

const width = 900;
const plot = { left: 440, right: 760, top: 76 };
const lineHeight = 26;

/** The chart paints its own background, because the page's theme can differ from the system's. */
const style = `
svg { --back: #fff; --text: #1f2328; --muted: #59636e; --grid: #d1d9e0; --ahead: #0969da; --behind: #bc4c00 }
@media (prefers-color-scheme: dark) {
  svg { --back: #0d1117; --text: #f0f6fc; --muted: #9198a1; --grid: #3d444d; --ahead: #4493f8; --behind: #f0883e }
}
text { font: 13px system-ui, sans-serif; fill: var(--text) }
.title { font-size: 15px; font-weight: 600 }
.muted { fill: var(--muted) }
.back { fill: var(--back) }
.grid { stroke: var(--grid) }
.even { stroke: var(--muted) }
.ahead { fill: var(--ahead) }
.behind { fill: var(--behind) }
`;

function text(x: number, y: number, content: string, attributes = ""): string {
  const escaped = content.replace(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`);
  return `<text x="${x}" y="${y}"${attributes && ` ${attributes}`}>${escaped}</text>`;
}

/** One bar per line, from 1× to its ratio. The scale is logarithmic, so half and double are equally long. */
export function chartOf(lines: readonly Line[]): string {
  const exponents = lines.map(({ ratio }) => Math.log2(ratio || 1));
  const [low, high] = [Math.floor(Math.min(-1, ...exponents)), Math.ceil(Math.max(1, ...exponents))];
  const xOf = (ratio: number): number =>
    Math.round(plot.left + ((Math.log2(ratio) - low) / (high - low)) * (plot.right - plot.left));
  // The grid skips the lines that have text instead of a bar.
  const barTops = lines.flatMap(({ row }, at) =>
    row.result === "ratio" ? [plot.top + at * lineHeight] : [],
  );
  const height = plot.top + lines.length * lineHeight + 14;
  const grid = Array.from({ length: high - low + 1 }, (_, at) => 2 ** (low + at)).flatMap((ratio) => [
    `<path class="${ratio === 1 ? "even" : "grid"}" d="${barTops.map((top) => `M${xOf(ratio)} ${top}v${lineHeight}`).join("")}"/>`,
    text(
      xOf(ratio),
      plot.top - 8,
      ratio < 1 ? `1/${1 / ratio}×` : `${ratio}×`,
      'class="muted" text-anchor="middle"',
    ),
  ]);
  const marks = lines.flatMap((line, at) => {
    const y = plot.top + at * lineHeight + lineHeight / 2;
    const label = text(16, y + 4, line.row.title);
    const peer = text(186, y + 4, peerOf(line));
    if (line.row.result !== "ratio") return [label, peer, text(plot.left, y + 4, resultOf(line))];
    const [even, end] = [xOf(1), xOf(line.ratio || 1)];
    return [
      label,
      text(170, y + 4, inFlightOf(line), 'text-anchor="end"'),
      peer,
      `<rect class="${end < even ? "behind" : "ahead"}" x="${Math.min(even, end)}" y="${y - 7}" width="${Math.abs(end - even)}" height="14"/>`,
      text(plot.right + 14, y + 4, resultOf(line)),
    ];
  });
  const title = "Throughput of quorumlog as a multiple of each peer's";
  return `${[
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img">`,
    `<title>${title}</title>`,
    `<style>${style}</style>`,
    `<rect class="back" width="${width}" height="${height}" rx="6"/>`,
    text(16, 26, title, 'class="title"'),
    text(
      16,
      45,
      "Records of 1 KiB. Right of 1× is faster, on a logarithmic scale. Pairs are quorumlog / peer.",
      'class="muted"',
    ),
    text(16, plot.top - 8, "work", 'class="muted"'),
    text(170, plot.top - 8, "in flight", 'class="muted" text-anchor="end"'),
    text(186, plot.top - 8, "peer", 'class="muted"'),
    ...grid,
    ...marks,
    "</svg>",
  ].join("\n")}\n`;
}
