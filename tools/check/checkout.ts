import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { UsageError } from "#prod/platform/process/usage-error";
import { type ParseMemo, Tree } from "./tree.ts";

/** A working copy, read once. It consists of the files that Git does not ignore. */
export class Checkout {
  readonly root: string;
  readonly tree: Tree;
  private readonly modifiedAt = new Map<string, number>();

  constructor(root: string, memo?: ParseMemo) {
    this.root = root;
    const files = new Map<string, Buffer>();
    for (const file of this.list("ls-files", "--cached", "--others", "--exclude-standard")) {
      const full = path.join(root, file);
      const stat = fs.lstatSync(full, { throwIfNoEntry: false });
      if (stat === undefined || stat.isDirectory()) continue;
      this.modifiedAt.set(file, stat.mtimeMs);
      files.set(file, stat.isSymbolicLink() ? fs.readlinkSync(full, "buffer") : fs.readFileSync(full));
    }
    this.tree = new Tree(files, memo);
  }

  get isCommitted(): boolean {
    return this.list("status", "--porcelain").length === 0;
  }

  /** Whether a file was written after it was read, so that a step may have seen either version. */
  wasModified(file: string): boolean {
    if (!this.modifiedAt.has(file)) return false;
    return (
      fs.lstatSync(path.join(this.root, file), { throwIfNoEntry: false })?.mtimeMs !==
      this.modifiedAt.get(file)
    );
  }

  /** The last commit that HEAD shares with `revision`. Undefined if there is no such revision. */
  mergeBase(revision: string): string | undefined {
    return this.git("merge-base", "--end-of-options", "HEAD", revision)?.toString().trim();
  }

  treeAt(commit: string): Tree {
    const changed = [
      ...this.list("diff", "--name-only", "--no-renames", commit, "--"),
      ...this.list("ls-files", "--others", "--exclude-standard"),
    ];
    return this.tree.with(changed.map((file) => [file, this.git("cat-file", "blob", `${commit}:${file}`)]));
  }

  private list(command: string, ...args: string[]): string[] {
    const output = this.git(command, "-z", ...args);
    if (output === undefined)
      throw new UsageError(`git ${command} failed in ${this.root}. This command needs Git and a clone.`);
    return output.toString().split("\0").slice(0, -1);
  }

  private git(...args: string[]): Buffer | undefined {
    const { status, stdout } = spawnSync("git", args, {
      cwd: this.root,
      maxBuffer: Number.POSITIVE_INFINITY,
    });
    return status === 0 ? stdout : undefined;
  }
}
