import * as fs from "node:fs";
import type { Workspace } from "./workspace.ts";

/** The files of a cluster by relative path, parents first. Images share the contents of unchanged files. */
export type Image = ReadonlyMap<string, Buffer | "directory">;

/**
 * A stopped server's files. Restoring all of them also resets transaction ids, object ids and roles, which a copy of
 * one database would not. A file whose time of modification is still 0 has not changed, and is skipped.
 */
export class DataDirectory {
  readonly path: string;
  private readonly workspace: Workspace;
  private current: Image = new Map();

  constructor(workspace: Workspace, name: string) {
    this.workspace = workspace;
    this.path = `${workspace.directory}/${name}`;
    this.createDirectory(this.path);
  }

  capture(): Image {
    const image = new Map<string, Buffer | "directory">();
    for (const [name, known] of this.list("")) {
      image.set(name, known ?? fs.readFileSync(this.path + name));
      if (known === undefined) fs.utimesSync(this.path + name, 0, 0);
    }
    this.current = image;
    return image;
  }

  restore(image: Image): void {
    const found = new Map(this.list(""));
    for (const [name, known] of found)
      if (known === undefined || known !== image.get(name))
        fs.rmSync(this.path + name, { recursive: true, force: true });
    this.current = image;
    for (const [name, contents] of image) {
      if (found.get(name) === contents) continue;
      if (contents === "directory") this.createDirectory(this.path + name);
      else fs.utimesSync(this.createFile(name, contents), 0, 0);
    }
  }

  /** @returns its path. */
  createFile(name: string, contents: Buffer | string): string {
    const file = `${this.path}/${name}`;
    fs.writeFileSync(file, contents, { mode: 0o600, flag: "wx" });
    this.workspace.handOver(file);
    return file;
  }

  private createDirectory(directory: string): void {
    fs.mkdirSync(directory, 0o700);
    this.workspace.handOver(directory);
  }

  /** Each entry with its contents, if they are known. */
  private *list(parent: string): Generator<[string, Buffer | "directory" | undefined]> {
    for (const entry of fs.readdirSync(this.path + parent, { withFileTypes: true })) {
      const name = `${parent}/${entry.name}`;
      if (entry.isDirectory()) {
        yield [name, "directory"];
        yield* this.list(name);
      } else yield [name, fs.lstatSync(this.path + name).mtimeMs === 0 ? this.current.get(name) : undefined];
    }
  }
}
