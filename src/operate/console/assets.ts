import * as fs from "node:fs";
import { createRequire } from "node:module";
import * as path from "node:path";
import { root } from "../../prod/platform/process/invocation.ts";
import { style } from "./style.ts";

export interface Asset {
  readonly type: string;
  readonly body: string;
}

const page = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>quorumlog</title>
<link rel="icon" href="icon.svg">
<link rel="stylesheet" href="uplot.css">
<link rel="stylesheet" href="style.css">
<script defer src="uplot.js"></script>
<script type="module" src="main.js"></script>
<body><noscript>The console needs JavaScript. <code>quorumlog status</code> shows the same state.</noscript></body>
</html>
`;

const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16" fill="#2563eb">
<circle cx="8" cy="4" r="3.4"/><circle cx="3.6" cy="12" r="3.4"/><circle cx="12.4" cy="12" r="3.4" opacity=".45"/></svg>`;

/** Every file that the console serves, by URL path. No request reaches the file system. */
export function readAssets(): ReadonlyMap<string, Asset> {
  const script = (file: string): Asset => ({ type: "text/javascript", body: fs.readFileSync(file, "utf8") });
  const library = (name: string): string => createRequire(import.meta.url).resolve(`uplot/dist/${name}`);
  const directory = path.join(root, "dist/operate/page");
  const modules = fs.readdirSync(directory).filter((name) => name.endsWith(".js"));
  return new Map([
    ["/", { type: "text/html", body: page }],
    ["/icon.svg", { type: "image/svg+xml", body: icon }],
    ["/style.css", { type: "text/css", body: style }],
    ["/uplot.css", { type: "text/css", body: fs.readFileSync(library("uPlot.min.css"), "utf8") }],
    ["/uplot.js", script(library("uPlot.iife.min.js"))],
    ...modules.map((name) => [`/${name}`, script(path.join(directory, name))] as const),
  ]);
}
