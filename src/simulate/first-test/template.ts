import * as path from "node:path";
import { posixPath } from "../../prod/platform/process/platform.ts";
import { readManifest } from "./packages.ts";
import type { Survey } from "./probe.ts";

export interface Runner {
  readonly command: string;
  readonly extension: string;
  /** The lines that define `it` and `simulate`. */
  readonly header: string;
}

const importLine = 'import { simulate } from "quorumlog/simulate";';

/** The runner that the project uses, or else that of Node.js. */
export function projectRunner(root: string): Runner {
  const { type, scripts, dependencies, devDependencies } = readManifest(root);
  const known = ["vitest", "jest", "mocha"];
  const name =
    known.find((runner) => scripts?.["test"]?.includes(runner)) ??
    known.find((runner) => runner in { ...dependencies, ...devDependencies });
  const extension = type === "module" || name === "jest" ? ".js" : ".mjs";
  if (name === "mocha") return { command: "npx mocha", extension, header: importLine };
  if (name === "vitest")
    return { command: "npx vitest run", extension, header: `${importLine}\nimport { it } from "vitest";` };
  if (name === undefined)
    return { command: "node --test", extension, header: `import { it } from "node:test";\n${importLine}` };
  return type === "module"
    ? {
        command: "node --experimental-vm-modules node_modules/jest/bin/jest.js",
        extension,
        header: importLine,
      }
    : { command: "npx jest", extension, header: 'const { simulate } = require("quorumlog/simulate");' };
}

/** @param file where the test will be written. */
export function firstTest(
  { service, databases, alias, standIns, needsHtml, url = "http://app:8080/" }: Survey,
  { header }: Runner,
  file: string,
): string {
  const relative = (target: string): string =>
    posixPath(path.relative(path.dirname(file), target)).replace(/^(?![./])/, "./");
  const fields = Object.entries({ ...service, entry: relative(service.entry) })
    .filter(([, value]) => Object.keys(value).length > 0)
    .map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
  const hosts = [
    `app: { ${fields.join(", ")} },`,
    ...databases.map(
      ({ host, builtIn, options: { schema } }) =>
        `${host}: ${builtIn}(${schema === undefined ? "" : `{ schema: ${JSON.stringify(typeof schema === "string" ? relative(schema) : schema.map(relative))} }`}),`,
    ),
    ...(standIns.length === 0
      ? []
      : [
          "// Stand-ins for outside services. Return what the service expects, and remove those that it never calls.",
        ]),
    ...standIns.map((name) => `"${name}": (request) => Response.json({}),`),
  ];
  const request = url.startsWith("tcp:")
    ? `// Replace this with a request in the service's protocol.
      const request = (signal) =>
        new Promise((resolve, reject) => {
          const socket = require("node:net").connect({ host: "app", port: ${new URL(url).port}, signal });
          socket.on("error", reject).on("close", () => reject(new Error("closed without an answer")));
          socket.once("data", resolve).once("data", () => socket.end()).write("hello\\r\\n");
        });`
    : `const request = (signal) => fetch("${url}", { ${needsHtml ? 'headers: { accept: "text/html" }, ' : ""}signal });`;
  const imported = [...databases.map(({ builtIn }) => builtIn), "simulate"];
  return `${header.replace("{ simulate }", `{ ${imported.join(", ")} }`)}

it("withstands races, crashes and partitions", () =>
  simulate({
    hosts: {
      ${hosts.join("\n      ")}
    },${Object.keys(alias).length === 0 ? "" : `\n    alias: ${JSON.stringify(alias)},`}
    faults: "mixed",
    seeds: 10,
    // The faults begin after this function, which waits until the hosts listen. Create fixtures here.
    async setup(sim) {},
    // This function runs in the simulation, so it cannot use the variables and imports around it.
    async client(sim) {
      ${request}
      const history = sim.history();
      await sim.clients(2, async ({ id }) => {
        await history.read("home", request);
        // To check for data loss, create something here,
        // await history.add(id, (signal) => fetch(ITEMS + id, { method: "PUT", body: id, signal }));
      });
      await sim.retry(request);
      // and read it back here.
      // await history.checkNoLostWrites((id, signal) => fetch(ITEMS + id, { signal }));
    },
  }));
`;
}
