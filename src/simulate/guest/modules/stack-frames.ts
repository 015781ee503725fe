/** Applies source maps to the frames of a stack trace. */
import { SourceMap, type SourceMapping } from "node:module";
import { fileURLToPath } from "node:url";
import { orUndefined } from "../or-undefined.ts";
import { parseSourceMapUrl, sourceMapPayload } from "../typescript/source-map-url.ts";
import { readModule } from "./changes.ts";
import { Memo } from "./memo.ts";
import { isModuleLoaded, moduleFile } from "./module-file.ts";
import { isTypeScript, modulePath, moduleUrl } from "./resolve.ts";

/** `base` locates the map's sources. */
type Located = { readonly map: SourceMap; readonly base: URL };

const maps = new Memo<Located | undefined>(10_000);

function readSourceMap(path: string): Located | undefined {
  const { mappings, text, url } = moduleFile(path);
  const base = new URL(url);
  if (mappings !== undefined) return { map: new SourceMap(sourceMapPayload(url, mappings())), base };
  const [, reference] = /\/\/# sourceMappingURL=(\S+)\s*$/.exec(text) ?? [];
  if (reference === undefined) return undefined;
  const inline = parseSourceMapUrl(reference);
  if (inline !== undefined) return { map: inline, base };
  const mapUrl = new URL(reference, base);
  return { map: new SourceMap(JSON.parse(readModule(fileURLToPath(mapUrl)))), base: mapUrl };
}

/**
 * @param mapsJavaScript whether maps of compiled JavaScript apply, as with `--enable-source-maps`.
 * @param replacedEntry a module whose code does not come from its file.
 */
export function mapFrame(
  frame: NodeJS.CallSite,
  mapsJavaScript: boolean,
  replacedEntry?: string,
): NodeJS.CallSite {
  const name = frame.getFileName() ?? "";
  const isSource = isTypeScript(name);
  if (!(isSource || mapsJavaScript) || !/^(file:)?\//.test(name)) return frame;
  if (replacedEntry !== undefined && name === moduleUrl(replacedEntry).href) return frame;
  const path = name.startsWith("/") ? name : orUndefined(() => modulePath(name));
  // A script of `node:vm` may have any name.
  if (path === undefined || !isModuleLoaded(path)) return frame;
  const found = maps.get(path, () => orUndefined(() => readSourceMap(path)));
  const [line, column] = [frame.getLineNumber() ?? 1, frame.getColumnNumber() ?? 1];
  const entry = found?.map.findEntry(line - 1, column - 1) ?? {};
  if (!("originalSource" in entry) || entry.originalSource === undefined) return frame;
  const { originalSource, originalLine, originalColumn } = entry as SourceMapping;
  const source = isSource
    ? name
    : (orUndefined(() => modulePath(new URL(originalSource, found?.base).href)) ?? originalSource);
  const position = `${source}:${originalLine + 1}:${originalColumn + 1}`;

  // Libraries copy a frame by the names in its prototype.
  const methods: Record<string, unknown> = {};
  for (const key of Object.getOwnPropertyNames(Object.getPrototypeOf(frame)))
    methods[key] = () => Reflect.get(frame, key).call(frame);
  methods["toString"] = () => String(frame).replace(`${name}:${line}:${column}`, () => position);
  // For compiled JavaScript, they expect to apply the map themselves.
  if (isSource)
    Object.assign(methods, {
      getLineNumber: () => originalLine + 1,
      getColumnNumber: () => originalColumn + 1,
    });
  return Object.create(methods);
}
