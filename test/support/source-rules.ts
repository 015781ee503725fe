import { type ParserOptions, parse } from "@babel/parser";

/** One source file: its path from the project's root, with forward slashes, and its text. */
export interface Source {
  readonly path: string;
  readonly text: string;
}

interface Node {
  readonly type: string;
  readonly loc: { readonly start: { readonly line: number }; readonly end: { readonly line: number } };
  readonly [field: string]: unknown;
}

/** The folders of `src/prod`, from the bottom up. Each may import only itself and those before it. */
const prodLayers = [
  "platform/process",
  "proto",
  "platform/ports",
  "platform/tls",
  "platform/wire",
  "clients/common",
  "clients/log",
  "clients/events",
  "clients/jobs",
  "clients/metadata",
  "clients/locks",
  "clients/ledgers",
  "clients/streams",
  "clients/queues",
  "entry-points",
  "runtime/metrics",
  "runtime/status",
  "runtime/config",
  "runtime/data-directory",
  "runtime/grpc",
  "runtime/logging",
  "runtime/lifecycle",
  "servers/log",
  "servers/metadata",
  "servers/bookie",
  "servers/write-proxy",
  "servers/broker",
  "servers/one-machine",
  "maintenance/copy-log",
  "maintenance/ledgers",
  "maintenance/import-zookeeper",
  "maintenance/backup",
  "all-in-one",
  "testing",
];
/** The same for `src/cli`. */
const cliLayers = [
  "command",
  "config",
  "sim",
  "races",
  "log",
  "import",
  "recover",
  "runner",
  "mq",
  "client",
  "backup",
  "status",
  "dev",
  "dlog",
  "start",
];
const libraries = ["core", "sim", "prod", "explain", "simulate", "operate"].map((name) => `src/${name}/`);

/** The last four are types of the public API. `test/starts.test.ts` checks that the engine does not load them. */
const engineMayImport = [
  "src/core/base/",
  "src/core/io/",
  "src/core/raft/members.ts",
  "src/core/node/config.ts",
  "src/core/node/ports.ts",
  "src/core/node/snapshot/retention.ts",
];

function layered(parent: string, layers: readonly string[], below: readonly string[]) {
  const folders = layers.map((name) => `${parent}${name}/`);
  return Object.fromEntries(
    folders.map((folder, level) => [folder, [...folders.slice(0, level + 1), ...below]]),
  );
}

/** What a folder may import: prefixes of module paths from the root, and packages by name. The longest entry wins. */
const mayImport: Readonly<Record<string, readonly string[]>> = {
  "src/core/base/": ["src/core/base/"],
  "src/core/io/": ["src/core/io/", "src/core/base/"],
  "src/core/wire/": ["src/core/wire/", "src/core/base/", "src/core/io/"],
  "src/core/storage/": ["src/core/storage/", "src/core/base/", "src/core/io/"],
  "src/core/raft/": ["src/core/raft/", "src/core/base/", "src/core/io/"],
  "src/core/commitlog/": [
    "src/core/commitlog/",
    "src/core/base/",
    "src/core/io/",
    "src/core/raft/",
    "src/core/storage/",
  ],
  "src/core/broker/": [
    "src/core/broker/",
    "src/core/storage/",
    "src/core/base/",
    "src/core/io/",
    "src/core/wire/",
    "src/core/commitlog/",
  ],
  "src/core/restore/": [
    "src/core/base/",
    "src/core/io/",
    "src/core/node/",
    "src/core/broker/",
    "src/core/commitlog/",
    "src/core/metadata/",
    "src/core/raft/",
    "src/core/storage/format/",
  ],
  "src/core/queue/": ["src/core/queue/", "src/core/broker/", "src/core/base/", "src/core/io/"],
  "src/core/lock/": ["src/core/lock/", "src/core/base/", "src/core/io/"],
  "src/core/name-server/": ["src/core/name-server/", "src/core/broker/", "src/core/base/", "src/core/io/"],
  "src/core/metadata/": [
    "src/core/metadata/",
    "src/core/storage/format/",
    "src/core/base/",
    "src/core/io/",
    "src/core/wire/",
    "src/core/commitlog/",
    "src/core/client/",
  ],
  "src/core/program/": [
    "src/core/program/",
    "src/core/base/",
    "src/core/commitlog/",
    "src/core/storage/format/",
  ],
  "src/core/events/": [
    "src/core/events/",
    "src/core/base/",
    "src/core/io/",
    "src/core/commitlog/",
    "src/core/program/",
  ],
  "src/core/jobs/": [
    "src/core/jobs/",
    "src/core/base/",
    "src/core/io/",
    "src/core/commitlog/",
    "src/core/program/",
    "src/core/client/",
  ],
  "src/core/ledger/": ["src/core/ledger/", "src/core/base/", "src/core/io/"],
  "src/core/stream/": [
    "src/core/stream/",
    "src/core/base/",
    "src/core/io/",
    "src/core/wire/",
    "src/core/ledger/",
  ],
  "src/core/ledger/bookie/": [
    "src/core/ledger/",
    "src/core/base/",
    "src/core/io/",
    "src/core/storage/",
    "src/core/wire/",
  ],
  "src/core/backup/": [
    "src/core/backup/",
    "src/core/base/",
    "src/core/io/",
    "src/core/ledger/",
    "src/core/metadata/",
    "src/core/stream/",
  ],
  "src/core/client/": ["src/core/client/", "src/core/base/", "src/core/io/", "src/core/commitlog/"],
  "src/core/node/": ["src/core/"],
  "src/sim/": ["src/sim/", "src/core/"],
  // Imports point from the models to the engine, so a user's simulation loads none of our services.
  ...layered("src/sim/", ["world", "faults", "engine", "shrink"], engineMayImport),
  // The simulated world is protocol-independent: every service uses the same clocks, disks and network.
  "src/sim/world/": [
    "src/sim/world/",
    "src/core/base/",
    "src/core/io/",
    "src/core/wire/",
    "package:seedrandom",
  ],
  "src/prod/": ["src/prod/", "src/core/", "package:"],
  ...layered("src/prod/", prodLayers, ["src/core/", "package:"]),
  "src/simulate/guest/": [
    "src/simulate/guest/",
    // The timeline applies these rules of the report before it truncates a text.
    "src/simulate/keys.ts",
    "src/simulate/databases/sql-text.ts",
    "src/simulate/races/recording/exchange.ts",
    "src/prod/platform/process/platform",
    "src/sim/",
    "src/core/",
    "package:",
  ],
  "src/explain/": ["src/explain/", "src/core/", "src/sim/", "src/prod/", "package:"],
  "src/simulate/": ["src/simulate/", "src/core/", "src/sim/", "src/prod/", "src/explain/", "package:"],
  "src/operate/inspect/": ["src/operate/inspect/", "src/core/", "src/prod/", "package:"],
  "src/operate/console/": [
    "src/operate/console/",
    "src/core/",
    "src/prod/",
    "src/operate/page/",
    "src/operate/inspect/",
    "package:",
  ],
  "tools/check/": ["tools/", "src/", "scenarios/", "package:"],
  "tools/mutants/": ["tools/mutants/", "src/", "scenarios/", "package:"],
  "tools/harness/": ["tools/harness/", "src/core/", "src/prod/", "package:"],
  ...layered("src/cli/", cliLayers, [...libraries, "src/cli/run-service.ts", "scenarios/", "package:"]),
  "src/cli/": ["src/", "scenarios/", "package:"],
  // They run in a browser.
  "src/explain/browser/": [],
  "src/operate/page/": ["src/operate/page/", "package:uplot"],
  "scenarios/": ["scenarios/", "src/core/", "src/sim/"],
  // Ordinary Node.js programs, which `quorumlog/simulate` runs.
  "scenarios/prod/": [
    "scenarios/prod/",
    "src/core/",
    "src/prod/",
    "src/simulate/",
    "src/operate/inspect/",
    "src/cli/",
    "package:",
  ],
};

const syncOnly = [
  "src/core/lock/",
  "src/core/wire/",
  "src/core/stream/",
  "src/core/raft/",
  "src/core/storage/",
  "src/core/commitlog/",
  "src/core/node/",
  "src/core/metadata/",
  "src/core/ledger/",
  "src/core/broker/",
  "src/core/name-server/",
  "src/core/queue/",
];
const pure = ["src/core/", "src/sim/", "scenarios/"];
const parserOptions: ParserOptions = { sourceType: "module", plugins: ["typescript"], errorRecovery: true };

function isNode(value: unknown): value is Node {
  return typeof value === "object" && value !== null && typeof (value as Node).type === "string";
}

function childrenOf(node: Node): Node[] {
  const children: Node[] = [];
  for (const [field, value] of Object.entries(node)) {
    if (field === "loc" || field.endsWith("Comments")) continue;
    if (Array.isArray(value)) children.push(...value.filter(isNode));
    else if (isNode(value)) children.push(value);
  }
  return children;
}

/**
 * Caches only the source that was parsed last. Consecutive rules ask for the same one, and all of them would
 * not fit in memory.
 */
let latest: { readonly source: Source; readonly nodes: readonly Node[] } | undefined;

/** Every node of the source, parents first. A syntax error throws, because such a file cannot be checked. */
function nodesOf(source: Source): readonly Node[] {
  if (latest?.source !== source) latest = { source, nodes: parsed(source) };
  return latest.nodes;
}

function parsed(source: Source): Node[] {
  const dts = source.path.endsWith(".d.ts");
  const options: ParserOptions = dts
    ? { ...parserOptions, plugins: [["typescript", { dts }]] }
    : parserOptions;
  const all: Node[] = [];
  const open: Node[] = [parse(source.text, options).program as unknown as Node];
  for (let node = open.pop(); node !== undefined; node = open.pop()) {
    all.push(node);
    open.push(...childrenOf(node).reverse());
  }
  return all;
}

function at(source: Source, node: Node): string {
  return `${source.path}:${node.loc.start.line}`;
}

function under(source: Source, folders: readonly string[]): boolean {
  return folders.some((folder) => source.path.startsWith(folder));
}

/** `src/core/raft/x.ts` for a module of ours, `package:name` or `package:node:name` for any other. */
function resolveSpecifier(from: string, specifier: string): string {
  if (specifier.startsWith(".")) return new URL(specifier, `file:///${from}`).pathname.slice(1);
  const own = /^#([a-z]+)\/(.*)$/.exec(specifier);
  if (own === null) return `package:${specifier}`;
  const [, name = "", rest = ""] = own;
  if (["check", "harness", "mutants"].includes(name)) return `tools/${name}/${rest}`;
  return name === "scenarios" || name === "bench" ? `${name}/${rest}` : `src/${name}/${rest}`;
}

function specifierOf(node: Node): string | undefined {
  const literal = node["source"];
  return isNode(literal) && typeof literal["value"] === "string" ? literal["value"] : undefined;
}

function allowed(target: string, list: readonly string[]): boolean {
  return list.some((entry) => {
    if (entry === "package:") return target.startsWith(entry);
    return entry.startsWith("package:") ? target === entry : target.startsWith(entry);
  });
}

/** Imports that the architecture table does not allow for this source. */
export function importViolations(source: Source): string[] {
  const folder = Object.keys(mayImport)
    .filter((prefix) => source.path.startsWith(prefix))
    .sort((a, b) => b.length - a.length)[0];
  if (folder === undefined) {
    return source.path.startsWith("src/") ? [`${source.path}: its folder is missing in mayImport`] : [];
  }
  const list = mayImport[folder] ?? [];
  const found: string[] = [];
  for (const node of nodesOf(source)) {
    const specifier = specifierOf(node);
    if (specifier === undefined) continue;
    const target = resolveSpecifier(source.path, specifier);
    if (!allowed(target, list)) found.push(`${at(source, node)}: ${folder} may not import ${specifier}`);
    // Relative paths between roots do not resolve in dist.
    const crossesRoots = specifier.startsWith(".") && target.split("/")[0] !== source.path.split("/")[0];
    const hashWithinRoot = specifier.startsWith("#") && target.split("/")[0] === source.path.split("/")[0];
    if (hashWithinRoot)
      found.push(`${at(source, node)}: within a root write a relative path, not ${specifier}`);
    if (crossesRoots) found.push(`${at(source, node)}: between roots write #..., not ${specifier}`);
  }
  return found;
}

function identifierOf(node: Node): string | undefined {
  if (node.type !== "Identifier") return undefined;
  return node["name"] as string;
}

/** What is loaded before the source itself runs: modules of ours as in `Source.path`, and `package:name`. */
export function loadedFirst(source: Source): string[] {
  return nodesOf(source).flatMap((node) => {
    const isStatic = /^(Import|Export(Named|All))Declaration$/.test(node.type);
    const isType = node["importKind"] === "type" || node["exportKind"] === "type";
    const specifier = isStatic && !isType ? specifierOf(node) : undefined;
    return specifier === undefined ? [] : [resolveSpecifier(source.path, specifier)];
  });
}

/** Uses of `src/simulate/guest` from other folders, which would load Node's private parts into the product. */
export function guestViolations(source: Source): string[] {
  if (under(source, ["src/simulate/guest/"])) return [];
  return nodesOf(source).flatMap((node) => {
    const specifier = specifierOf(node);
    const isType = node["importKind"] === "type" || node["exportKind"] === "type";
    if (specifier === undefined || isType) return [];
    const loadsGuest = /^src\/simulate\/guest\/(?!launch\b)/.test(resolveSpecifier(source.path, specifier));
    return loadsGuest ? [`${at(source, node)}: loads ${specifier}`] : [];
  });
}

/** Promises, and the syntax that creates them, in folders that may contain only step machines and drivers. */
export function asyncViolations(source: Source): string[] {
  if (!under(source, syncOnly)) return [];
  return nodesOf(source).flatMap((node) => {
    const name = identifierOf(node);
    const bad =
      node["async"] === true || node.type === "AwaitExpression" || node["await"] === true
        ? "async or await"
        : name === "Promise" || name === "PromiseLike"
          ? name
          : undefined;
    return bad === undefined ? [] : [`${at(source, node)}: ${bad} in a synchronous folder`];
  });
}

/** `Date`, `Math.random` and the inexact functions of Math, whose last bits differ between engines. */
export function chanceViolations(source: Source): string[] {
  if (!under(source, pure) || under(source, ["scenarios/prod/"])) return [];
  const inexact = /^(random|pow|exp|expm1|log|log2|log10|log1p|sin|cos|tan|sinh|cosh|tanh|cbrt|hypot)$/;
  return nodesOf(source).flatMap((node) => {
    if (identifierOf(node) === "Date") return [`${at(source, node)}: Date`];
    if (node.type === "BinaryExpression" && node["operator"] === "**" && !bothLiteral(node)) {
      return [`${at(source, node)}: ** decides by an inexact power`];
    }
    if (node.type === "VariableDeclarator" && isNode(node["init"]) && identifierOf(node["init"]) === "Math") {
      return [`${at(source, node)}: write Math.name, so that its name can be checked`];
    }
    if (node.type !== "MemberExpression" || !isNode(node["object"]) || !isNode(node["property"])) return [];
    if (identifierOf(node["object"]) !== "Math") return [];
    const property = identifierOf(node["property"]) ?? String(node["property"]["value"]);
    return inexact.test(property) ? [`${at(source, node)}: Math.${property}`] : [];
  });
}

function bothLiteral(node: Node): boolean {
  return [node["left"], node["right"]].every((side) => isNode(side) && side.type.endsWith("Literal"));
}

/** Syntax that erasable TypeScript forbids. The linter checks `any`, `!` and default exports. */
export function syntaxViolations(source: Source): string[] {
  const banned: Readonly<Record<string, string>> = {
    TSEnumDeclaration: "enum",
    TSParameterProperty: "parameter property",
    TSModuleDeclaration: "namespace",
  };
  return nodesOf(source).flatMap((node) => {
    const name = banned[node.type];
    return name === undefined ? [] : [`${at(source, node)}: ${name}`];
  });
}

function descendantsOf(node: Node): Node[] {
  return childrenOf(node).flatMap((child) => [child, ...descendantsOf(child)]);
}

function calledName(node: Node): string | undefined {
  const callee = node["callee"];
  if (!isNode(callee)) return undefined;
  return identifierOf(isNode(callee["property"]) ? callee["property"] : callee);
}

/** Whether the handler throws the error, stores it, or passes it to a function other than a predicate. */
function handsOn(error: unknown, handler: Node): boolean {
  const name = isNode(error) ? identifierOf(error) : undefined;
  const isError = (value: unknown): boolean => {
    if (!isNode(value)) return false;
    if (value.type === "TSAsExpression") return isError(value["expression"]);
    if (value.type === "ConditionalExpression")
      return isError(value["consequent"]) || isError(value["alternate"]);
    return name !== undefined && identifierOf(value) === name;
  };
  return descendantsOf(handler).some((node) => {
    if (node.type === "ThrowStatement") return isError(node["argument"]);
    if (node.type === "AssignmentExpression") return isError(node["right"]);
    if (!Array.isArray(node["arguments"]) || /^(is[A-Z]|String$)/.test(calledName(node) ?? "")) return false;
    return node["arguments"].some(isError);
  });
}

/** Tasks whose errors can vanish, and loops that are not built on `PeriodicTask`. */
export function discardedErrorViolations(source: Source): string[] {
  if (!under(source, ["src/core/", "src/prod/"])) return [];
  return nodesOf(source).flatMap((node) => {
    const { handler, block } = node;
    if (node.type === "TryStatement" && isNode(handler) && isNode(block)) {
      const isTask = descendantsOf(block).some((inner) => inner["delegate"] === true);
      const isDiscarded = isTask && !handsOn(handler["param"], handler);
      return isDiscarded ? [`${at(source, handler)}: catches bugs too; use asFault`] : [];
    }
    const name = calledName(node);
    if (name === "at" && descendantsOf(node).some((inner) => calledName(inner) === "runTask"))
      return [`${at(source, node)}: a timer starts a task; use PeriodicTask`];
    if (name !== "runTask") return [];
    const callback = (node["arguments"] as Node[])[1] as Node;
    const isHandled = Array.isArray(callback["params"])
      ? handsOn(callback["params"][0], callback)
      : ["done", "rethrowBug"].includes(identifierOf(callback) ?? "");
    return isHandled
      ? []
      : [`${at(source, node)}: discards the task's error; use PeriodicTask or rethrowBug`];
  });
}

/** Calls of the metadata port's `sync`, which takes a path and a callback. The `sync` of a file takes one argument. */
export function metadataSyncViolations(source: Source): string[] {
  const exempt = ["src/sim/", "src/core/metadata/", "src/core/io/current-metadata.ts"];
  if (!under(source, ["src/"]) || under(source, exempt)) return [];
  return nodesOf(source).flatMap((node) =>
    calledName(node) === "sync" && (node["arguments"] as Node[]).length === 2
      ? [`${at(source, node)}: syncs the metadata itself; use readCurrent or isAbsent`]
      : [],
  );
}

/** Fields that hold a callback, and are not methods. */
const callbackField = /^(on[A-Z].*|cutOffMetadata|queueFull|refusal|resetAgain|resume|settled|undo)$/;

/** Methods of existing objects that the simulator replaces, or binds in order to wrap them, without its hook. */
export function replacementViolations(source: Source): string[] {
  const exempt = ["src/sim/engine/hook.ts", "scenarios/prod/"];
  if (!under(source, ["src/sim/", "scenarios/"]) || under(source, exempt)) return [];
  const replaces = (target: unknown, key: unknown, value: unknown): boolean =>
    !/^(This|New|Call|TSAs)Expression$/.test((target as Node).type) &&
    /Function|Method/.test((value as Node).type) &&
    !callbackField.test(identifierOf(key as Node) ?? "");
  return nodesOf(source).flatMap((node) => {
    const { left, right } = node;
    const [target, members] = calledName(node) === "assign" ? (node["arguments"] as Node[]) : [];
    const isReplaced =
      node.type === "AssignmentExpression" && isNode(left) && left.type === "MemberExpression"
        ? replaces(left["object"], left["property"], right)
        : ((members?.["properties"] ?? []) as Node[]).some((one) =>
            replaces(target, one["key"], one["value"] ?? one),
          );
    return isReplaced || calledName(node) === "bind" ? [`${at(source, node)}: use observe or inject`] : [];
  });
}
