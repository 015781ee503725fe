import { isAbsent } from "../../core/io/current-metadata.ts";
import { anyVersion, type Metadata } from "../../core/io/metadata.ts";
import {
  type Binding,
  type Bound,
  bindingText,
  encodeBinding,
  findBinding,
} from "../../core/stream/binding.ts";
import { type NamespaceUri, parseNamespaceUri } from "../../core/stream/namespace-uri.ts";
import { promised, promisedTask } from "../../prod/platform/process/promised.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { withMetadata } from "../../prod/servers/bookie/cluster-tools.ts";
import { createBound } from "../../prod/servers/write-proxy/provision.ts";
import { confirm } from "../command/confirm.ts";
import { dashCommands } from "../command/dash-command.ts";
import type { DashArguments, DashOption } from "../command/options.ts";
import { printError } from "../command/report.ts";
import { dispatch } from "../command/table.ts";

const print = (text: string): void => void process.stdout.write(`${text}\n`);
const zkTimeoutMs = 10_000;
const servers = "host:port,...";

const bindOptions: readonly DashOption[] = [
  { short: "l", long: "bkLedgers", value: "path", about: "the root znode of the bookie cluster; required" },
  {
    short: "s",
    long: "bkZkServers",
    value: servers,
    about: "the metadata servers of that cluster; required",
  },
  {
    short: "bkzr",
    long: "bkZkServersForReader",
    value: servers,
    about: "that cluster's metadata servers for readers; defaults to -s",
  },
  {
    short: "dlzw",
    long: "dlZkServersForWriter",
    value: servers,
    about: "the namespace's own servers, for writers",
  },
  {
    short: "dlzr",
    long: "dlZkServersForReader",
    value: servers,
    about: "the namespace's own servers, for readers",
  },
  {
    short: "i",
    long: "sanityCheckTxnID",
    value: "true|false",
    about:
      "stored for Apache's write proxies, true by default; quorumlog's proxies always reject decreasing transaction ids",
  },
  {
    short: "r",
    long: "encodeRegionID",
    value: "true|false",
    about: "record the region in each segment; false by default",
  },
  {
    short: "seqno",
    long: "firstLogSegmentSeqNo",
    value: "number",
    about: "the first segment number of new streams",
  },
  { short: "c", long: "creation", about: "create the namespace" },
  { short: "f", long: "force", about: "do not ask for confirmation" },
  { short: "q", long: "query", about: "only show the current binding" },
];
const unbindOptions: readonly DashOption[] = [
  { short: "f", long: "force", about: "do not ask for confirmation" },
];

function flag(options: DashArguments["options"], name: string, fallback: boolean): boolean {
  const value = options.get(name) ?? String(fallback);
  if (!/^(true|false)$/i.test(value)) throw new UsageError(`-${name} is ${value}; allowed: true or false`);
  return value.toLowerCase() === "true";
}

function bindingOf(options: DashArguments["options"], uri: NamespaceUri): Binding {
  const bkLedgersPath = options.get("l");
  const bkZkServers = options.get("s");
  if (bkLedgersPath === undefined || bkZkServers === undefined)
    throw new UsageError("-l and -s are required");
  if (!/^(\/[^/\s]+)+$/.test(bkLedgersPath))
    throw new UsageError(`-l is ${bkLedgersPath}; allowed: the path of a znode`);
  const dlZkServersForWriter = options.get("dlzw") ?? uri.servers;
  const first = options.get("seqno");
  if (first !== undefined && !/^[1-9]\d{0,14}$/.test(first))
    throw new UsageError(`-seqno is ${first}; allowed: a whole number from 1`);
  return {
    bkZkServers,
    bkLedgersPath,
    sanityCheckTxid: flag(options, "i", true),
    encodeRegionId: flag(options, "r", false),
    bkZkServersForReader: options.get("bkzr") ?? bkZkServers,
    dlZkServersForWriter,
    dlZkServersForReader: options.get("dlzr") ?? dlZkServersForWriter,
    firstSegment: first === undefined ? undefined : Number(first),
  };
}

function uriOf({ rest }: DashArguments): string {
  const [uri, more] = rest;
  if (uri === undefined || more !== undefined) throw new UsageError("specify exactly one distributedlog uri");
  return uri;
}

function printBinding(uri: string, bound: Bound | undefined): void {
  if (bound === undefined) print(`No bookkeeper is bound to ${uri}`);
  else print(`There is bookkeeper bound to ${uri} : \n\n${bindingText(bound.binding)}\n`);
}

/** @returns whether the namespace is now bound as requested. */
async function bind(args: DashArguments): Promise<boolean> {
  const { options } = args;
  const uri = uriOf(args);
  const location = parseNamespaceUri(uri);
  const wanted = bindingOf(options, location);
  return await withMetadata({ zkServers: location.servers, zkTimeoutMs }, async (metadata) => {
    const bound = await promisedTask(findBinding(metadata, location.path));
    printBinding(uri, bound);
    if (options.has("q")) {
      print("Done.");
      return true;
    }
    if (bound !== undefined && bindingText(bound.binding) === bindingText(wanted)) {
      print("No bookkeeper binding needs to be updated. Quit.");
      return true;
    }
    if (bound !== undefined && !options.has("f")) {
      const question = `Do you want to bind ${uri} with new bookkeeper instance :\n${bindingText(wanted)}`;
      if (!(await confirm(question, "-f"))) return false;
    }
    return await write(metadata, { uri, path: location.path }, wanted, options.has("c"));
  });
}

async function write(
  metadata: Metadata,
  { uri, path }: { readonly uri: string; readonly path: string },
  binding: Binding,
  isNew: boolean,
): Promise<boolean> {
  const data = encodeBinding(binding);
  const exists = !(await promisedTask(isAbsent(metadata, path)));
  if (exists === isNew) {
    printError(
      `Failed to bind ${uri}: ${exists ? "it exists; omit -c" : "there is no such namespace; -c creates it"}`,
    );
    return false;
  }
  if (!isNew) {
    await promised((done) => metadata.set(path, data, anyVersion, done));
    print(`Updated binding on ${uri} : \n\n${bindingText(binding)}\n`);
    return true;
  }
  await createBound(metadata, path, binding);
  print(`Created binding on ${uri}.`);
  return true;
}

async function unbind(args: DashArguments): Promise<boolean> {
  const uri = uriOf(args);
  const { servers: zkServers, path } = parseNamespaceUri(uri);
  return await withMetadata({ zkServers, zkTimeoutMs }, async (metadata) => {
    const bound = await promisedTask(findBinding(metadata, path));
    printBinding(uri, bound);
    if (bound?.path !== path) {
      if (bound !== undefined)
        printError(`The binding is inherited from ${bound.path}, and was not removed.`);
      return bound === undefined;
    }
    if (!args.options.has("f") && !(await confirm(`Do you want to unbind ${uri} :\n`, "-f"))) return false;
    await promised((done) => metadata.set(path, new Uint8Array(0), anyVersion, done));
    print(`Unbound on ${uri}.`);
    return true;
  });
}

const rest = "<distributedlog uri>";
const commands = {
  bind: { about: "bind a namespace to a bookie cluster", rest, options: bindOptions, run: bind },
  unbind: { about: "remove a namespace's binding", rest, options: unbindOptions, run: unbind },
};

/** `dlog admin COMMAND`: manages stream namespaces. @returns the exit code. */
export function adminCommand(args: readonly string[]): Promise<number> {
  const name = "dlog admin";
  return dispatch(
    { name, commands: dashCommands(name, commands, (command, read) => command.run(read)) },
    args,
  );
}
