import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";

/**
 * Call it in a `describe`.
 * @returns a function that writes files to a new directory, and returns the path of the first.
 */
export function temporaryProjects() {
  let root: string;
  before(() => {
    root = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-modules-")));
  });
  after(() => fs.rmSync(root, { recursive: true }));

  /** @param packages the directory of each package to link into it, by name. */
  return (files: Record<string, string | object>, packages: Record<string, string> = {}): string => {
    const directory = fs.mkdtempSync(path.join(root, "p"));
    const prepare = (name: string): string => {
      fs.mkdirSync(path.dirname(path.join(directory, name)), { recursive: true });
      return path.join(directory, name);
    };
    for (const [name, contents] of Object.entries(files))
      fs.writeFileSync(prepare(name), typeof contents === "string" ? contents : JSON.stringify(contents));
    for (const [name, target] of Object.entries(packages))
      fs.symlinkSync(target, prepare(`node_modules/${name}`), "junction");
    return path.join(directory, Object.keys(files)[0]);
  };
}
