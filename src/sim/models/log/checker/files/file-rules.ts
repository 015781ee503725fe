import type { Report } from "../../../../engine/checker.ts";
import { brokenPrecondition, type Mismatch } from "../../../../engine/precondition.ts";
import type { DiskWorld } from "../../../../world/disk.ts";
import type { FileChange } from "../../../../world/file-change.ts";
import { SimDirectory } from "../../../../world/sim-directory.ts";

type Kind = FileChange["kind"];
export type Change<K extends Kind = Kind> = Extract<FileChange, { readonly kind: K }>;

/** The precondition for one kind of change of some files. */
export interface FileRule {
  readonly kind: Kind;
  /** Matches the file's name before the change. */
  readonly names: RegExp;
  readonly checker: string;
  check(change: FileChange, name: string): Mismatch | undefined;
}

export function rule<K extends Kind>(
  kind: K,
  names: RegExp,
  checker: string,
  check: (change: Change<K>, name: string) => Mismatch | undefined,
): FileRule {
  return { kind, names, checker, check: check as FileRule["check"] };
}

/** A change that needs no proof, because the files hold nothing that cannot be derived again. */
export function allow(kind: Kind, names: RegExp): FileRule {
  return rule(kind, names, "", () => undefined);
}

const temporaryNames = /\.(new|tmp|part)$/;

const commonRules: readonly FileRule[] = [
  allow("remove", temporaryNames),
  rule("rename", temporaryNames, "synced-before-rename", ({ file }) => {
    if (file.isDurable) return undefined;
    const actual = `its synced length is ${file.durableLength}, and ${file.dirtySectors} sectors are not synced`;
    return { expected: `${file.length} synced bytes`, actual };
  }),
];

const unlisted: Mismatch = {
  expected: "a rule for each way to remove or overwrite data",
  actual: "none applies to this file",
};

/**
 * Checks each change of a directory's files against all rules that match it, when the process requests it. A change
 * that destroys data and matches no rule is a violation too.
 */
export function watchFiles(
  report: Report,
  disk: DiskWorld,
  directory: string,
  rules: readonly FileRule[],
  about?: readonly string[],
): void {
  const all = [...commonRules, ...rules];
  const prefix = `${directory}/`;
  // Most changes are consecutive writes to one file.
  let [lastPath, name, matching] = ["", "", all];
  disk.observers.push((change) => {
    const { path, kind } = change;
    if (path !== lastPath) {
      if (!path.startsWith(prefix) || path.includes("/", prefix.length)) return;
      [lastPath, name] = [path, path.slice(prefix.length)];
      matching = all.filter(({ names }) => names.test(name));
    }
    if (disk.filesDeletedExternally) return;
    const fail = (checker: string, mismatch: Mismatch): void =>
      report.fail(brokenPrecondition(checker, `${disk.host.id} ${describe(change)}`, mismatch, about));
    let isListed = kind === "write" && change.offset >= change.file.end;
    for (const candidate of matching) {
      if (candidate.kind !== kind) continue;
      isListed = true;
      const mismatch = candidate.check(change, name);
      if (mismatch !== undefined) return fail(candidate.checker, mismatch);
    }
    if (!isListed) fail("removes-only-obsolete", unlisted);
  });
}

function describe(change: FileChange): string {
  switch (change.kind) {
    case "remove":
      return `removes ${change.path}`;
    case "rename":
      return `renames ${change.path} to ${change.to}`;
    case "truncate":
      return `truncates ${change.path} to ${change.length} bytes`;
    case "write":
      return `writes ${change.length} bytes to ${change.path} at offset ${change.offset}`;
  }
}

/** A missing directory counts as empty. */
export function directoryAt({ tree }: DiskWorld, path: string): SimDirectory {
  const found = tree.lookUp(path);
  return found instanceof SimDirectory ? found : new SimDirectory();
}

/** The names that survive any crash: their files are synced, and they are neither new nor being removed. */
export function durableNames({ durable, entries }: SimDirectory): readonly string[] {
  return [...durable].filter(([name, file]) => file.isDurable && entries.has(name)).map(([name]) => name);
}

/**
 * A process relies on the files that it finds, and cannot know whether a killed predecessor has synced their names.
 * Call this between the two processes. @returns the check for when the new one has started.
 */
export function inheritedNames(disk: DiskWorld, path: string): () => Mismatch | undefined {
  const directory = directoryAt(disk, path);
  const {
    syncCount,
    entries: { size },
  } = directory;
  return () => {
    if (size === 0 || directory.syncCount > syncCount || directoryAt(disk, path) !== directory)
      return undefined;
    return {
      expected: `a sync of the directory ${path}, in which it found ${size} files`,
      actual: "there was none",
    };
  };
}
