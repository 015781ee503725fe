import { isMetadataFault, type Metadata, type MetadataOperation } from "../../../../core/io/metadata.ts";
import type { Report } from "../../../engine/checker.ts";
import { observe } from "../../../engine/hook.ts";
import { brokenPrecondition, type Mismatch } from "../../../engine/precondition.ts";

type Type = MetadataOperation["type"];
export type Operation<T extends Type> = Extract<MetadataOperation, { readonly type: T }>;

/** A process that uses the metadata, and what it has learned there. */
export interface MetadataClient {
  readonly name: string;
  /** The paths for which a call has had no definite result. */
  readonly unreachable: Set<string>;
  /** By path: the zxid that created the znode which `exists` last found. */
  readonly found: Map<string, bigint>;
}

/** The precondition for one kind of write to some znodes. */
export interface MetadataRule {
  readonly type: Type;
  readonly paths: RegExp;
  readonly checker: string;
  check(
    operation: MetadataOperation,
    client: MetadataClient,
  ): (Mismatch & { readonly about: string }) | undefined;
}

export function metadataRule<T extends Type>(
  type: T,
  paths: RegExp,
  checker: string,
  check: (operation: Operation<T>, client: MetadataClient) => ReturnType<MetadataRule["check"]>,
): MetadataRule {
  return { type, paths, checker, check: check as MetadataRule["check"] };
}

/** Calls `observer` for each change of a znode's data that a process requests, alone or in a multi. */
export function observeSets(
  metadata: Metadata,
  observer: (path: string, data: Uint8Array, version: number) => void,
): void {
  observe(metadata, "set", (_call, path, data, version) => observer(path, data, version));
  observe(metadata, "multi", (_call, operations) => {
    for (const operation of operations)
      if (operation.type === "set") observer(operation.path, operation.data, operation.version);
  });
}

/** Checks each write of a process against all rules that match it, when the process requests it. */
export function watchMetadata(
  report: Report,
  name: string,
  metadata: Metadata,
  rules: readonly MetadataRule[],
): void {
  const client: MetadataClient = { name, unreachable: new Set(), found: new Map() };
  const check = (operation: MetadataOperation): void => {
    const { type, path } = operation;
    for (const rule of rules) {
      const mismatch =
        rule.type === type && rule.paths.test(path) ? rule.check(operation, client) : undefined;
      if (mismatch !== undefined)
        report.fail(
          brokenPrecondition(rule.checker, `${name} ${type}s the znode ${path}`, mismatch, [mismatch.about]),
        );
    }
  };
  const noteFailure = (path: string, error: Error | undefined): void => {
    if (error !== undefined && !isMetadataFault(error, "no-node") && !isMetadataFault(error, "bad-version"))
      client.unreachable.add(path);
  };
  observe(metadata, "create", (_call, path, data, kind) => check({ type: "create", path, data, kind }));
  observe(metadata, "set", (call, path, data, version, done) => {
    check({ type: "set", path, data, version });
    call.before(done, (error) => noteFailure(path, error));
  });
  observe(metadata, "remove", (_call, path, version) => check({ type: "remove", path, version }));
  observe(metadata, "multi", (_call, operations) => operations.forEach(check));
  observe(metadata, "get", (call, path, done) => call.before(done, (error) => noteFailure(path, error)));
  observe(metadata, "exists", (call, path, done) =>
    call.before(done, (_, stat) => stat && client.found.set(path, stat.createdIn)),
  );
}
