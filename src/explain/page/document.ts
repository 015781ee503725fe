import * as fs from "node:fs";
import * as path from "node:path";
import { root } from "../../prod/platform/process/invocation.ts";
import { type FaultSettings, formatKnob, knobPaths, knobs } from "../../sim/faults/settings.ts";
import { style } from "./style.ts";
import { escaped } from "./text.ts";

export const searchField: string = `<input id="search" type="search" placeholder="Search" aria-label="Search the events"> <span id="found" class="soft"></span>`;

/** A page with the style and the script that all reports share. */
export function htmlDocument(title: string, body: string): string {
  const script = fs
    .readFileSync(path.join(root, "dist/explain/browser/page.js"), "utf8")
    .replace(/^\/\/# source.*$/m, "");
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width,initial-scale=1">
<title>${escaped(title)}</title><style>${style}</style></head><body>
${body}
<script type="module">${script}</script></body></html>
`;
}

export function commandField(command: string): string {
  return `<div class="command"><code id="command">${escaped(command)}</code><button id="copy">Copy</button></div>`;
}

/** Table rows for the settings that differ from those of a run without faults. */
export function settingsRows(settings: Readonly<FaultSettings>): string {
  return knobPaths
    .filter((name) => settings[name] !== knobs[name].calm)
    .map(
      (name) =>
        `<tr><td>${name}</td><td>${formatKnob(name, settings[name])}</td><td class="soft">${escaped(knobs[name].about)}</td></tr>`,
    )
    .join("\n");
}
