/** Source maps that are embedded in a module. This avoids `Buffer`, whose pool guests can observe. */
import { SourceMap, type SourceMapPayload } from "node:module";

export function sourceMapPayload(sourceUrl: string, mappings: string): SourceMapPayload {
  return {
    version: 3,
    file: "",
    sourceRoot: "",
    sources: [sourceUrl],
    sourcesContent: [],
    names: [],
    mappings,
  };
}

export function inlineSourceMap(sourceUrl: string, mappings: string): string {
  return `//# sourceMappingURL=data:application/json;base64,${btoa(JSON.stringify(sourceMapPayload(sourceUrl, mappings)))}`;
}

/** @returns undefined unless it is a `data:` URL. */
export function parseSourceMapUrl(url: string): SourceMap | undefined {
  const [, base64] = /^data:.*?base64,(.*)/.exec(url) ?? [];
  if (base64 === undefined) return undefined;
  const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
  return new SourceMap(JSON.parse(new TextDecoder().decode(bytes)));
}
